package nats

import (
	"bytes"
	"encoding/json"
)

// MaxLoginBytes bounds the line CONNECT where it is a login. Tokens have some KiB.
const MaxLoginBytes = 16 << 10

// Credentials are what a CONNECT logs in with. They print as a word, so that they get into no log by mistake.
type Credentials struct {
	User     string `json:"user"`
	Password string `json:"pass"`
	Token    string `json:"auth_token"`
}

// String implements fmt.Stringer.
func (Credentials) String() string { return "credentials" }

// Login is a CONNECT with its credentials.
type Login struct {
	Connect     Connect
	Credentials Credentials
}

// ParseLogin reads the CONNECT that b has to begin with, and returns its size in bytes: 0 where b has only a part of it. An error
// is a Refusal, and quotes nothing. Any other operation is ErrAuthorization, as soon as it can be told.
func ParseLogin(b []byte) (l Login, size int, err error) {
	const verb = "CONNECT"
	if n := min(len(b), len(verb)); !isVerb(b[:n], verb[:n]) {
		return Login{}, 0, ErrAuthorization
	}
	end := bytes.IndexByte(b[:min(len(b), MaxLoginBytes)], '\n')
	if end < 0 {
		if len(b) >= MaxLoginBytes {
			return Login{}, 0, ErrLongLine
		}
		return Login{}, 0, nil
	}
	options := b[len(verb):end]
	if l.Connect, err = ParseConnect(options); err != nil {
		return Login{}, 0, err
	}
	if json.Unmarshal(options, &l.Credentials) != nil {
		return Login{}, 0, ErrUnknownOperation
	}
	return l, end + 1, nil
}
