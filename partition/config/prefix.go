package config

import "github.com/millstream-io/millstream/proto/nats"

// SubjectPrefix returns the prefix that turns the keys of the named topic into subjects: the prefix of its stream, else the name
// and a dot. A name that is not a valid subject, such as "a..b", is escaped like a key. A nil topic has no stream.
func (t *Topic) SubjectPrefix(name string) string {
	if t != nil && t.Stream != nil {
		return t.Stream.Prefix
	}
	return string(append(nats.AppendSubject(nil, "", []byte(name)), '.'))
}
