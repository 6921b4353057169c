package config

import "github.com/millstream-io/millstream/proto/nats"

// SubjectPrefix is what stands before the keys of the topic of that name in their subjects: the prefix of its stream, else the name
// and a dot. A name that is no subject, such as "a..b", has the escapes of a key. Nil has no stream.
func (t *Topic) SubjectPrefix(name string) string {
	if t != nil && t.Stream != nil {
		return t.Stream.Prefix
	}
	return string(append(nats.AppendSubject(nil, "", []byte(name)), '.'))
}
