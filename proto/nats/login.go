package nats

import (
	"bytes"
	"encoding/json"
)

// MaxLoginBytes bounds a CONNECT line with credentials. Tokens take a few KiB.
const MaxLoginBytes = 16 << 10

// Credentials are what a CONNECT authenticates with. They print as a fixed word, so that they cannot leak into a log.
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

// ParseLogin parses the CONNECT that b must start with, and returns its size in bytes, or 0 if b has only part of it. An error is
// a Refusal, and quotes no input. Any other operation is ErrAuthorization, as soon as it is recognizable.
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
