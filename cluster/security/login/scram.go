package login

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// maxFirstBytes bounds what an authentication keeps between its two messages. The longest name fits twice, with every byte
// escaped.
const maxFirstBytes = 8 << 10

// postgresGateway is the only one whose clients normalize passwords.
const postgresGateway = "postgres"

// scram is the server's side of RFC 5802. No library is used, because they reject librdkafka's nonce, which Kafka accepts.
type scram struct {
	*attempt
	mechanism access.Mechanism

	name               string
	header             string // of the first message
	clientNonce, nonce string
	said               string // the first message without its header, and the response to it
}

func (s *scram) first(ctx context.Context, message string) (outcome, error) {
	as, bare, ok := cutHeader(message)
	attributes := strings.Split(bare, ",")
	switch {
	case strings.HasPrefix(message, "p="):
		return outcome{}, s.malformed(ctx, "it asks for channel binding, which is not offered")
	case len(message) > maxFirstBytes:
		return outcome{}, s.malformed(ctx, "it is too long")
	case !ok || len(attributes) < 2:
		return outcome{}, s.malformed(ctx, "it has no header, name and nonce")
	}
	if s.origin.User != "" && strings.HasPrefix(attributes[0], "n=") {
		s.name = s.origin.User
	} else if s.name, ok = cutName(attributes[0], "n="); !ok { // also "m=", an extension that must be understood
		return outcome{}, s.malformed(ctx, "it has no name, or one that is not escaped")
	}
	s.clientNonce, ok = strings.CutPrefix(attributes[1], "r=")
	switch {
	case !ok || s.clientNonce == "" || strings.ContainsFunc(s.clientNonce, func(r rune) bool { return r < '!' || r > '~' }):
		return outcome{}, s.malformed(ctx, "it has no nonce that can be printed")
	case as != "" && as != s.name:
		return outcome{}, s.fail(ctx, errOtherIdentity)
	case slices.Contains(attributes[2:], "tokenauth=true"):
		return outcome{}, s.fail(ctx, fault.New(fault.AuthenticationFailed, "authentication failed: there are no delegation tokens here").
			WithHint("authenticate as a user, without tokenauth"))
	}
	found, err := s.find(s.name)
	if err != nil {
		return outcome{}, s.refuse(err)
	}
	c, _ := s.credential(found, s.mechanism)
	s.header, s.nonce = strings.TrimSuffix(message, bare), s.clientNonce+rand.Text()
	answer := fmt.Sprintf("r=%s,s=%s,i=%d", s.nonce, base64.StdEncoding.EncodeToString(c.Salt), c.Iterations)
	s.said = bare + "," + answer
	return outcome{answer: []byte(answer), next: s.final}, nil
}

func (s *scram) final(ctx context.Context, message string) (outcome, error) {
	signed, encoded, _ := strings.Cut(message, ",p=")
	proof, err := base64.StdEncoding.DecodeString(encoded)
	attributes := strings.SplitN(signed, ",", 3)
	switch {
	case err != nil || len(proof) != s.mechanism.Hash()().Size() || len(attributes) < 2:
		return outcome{}, s.malformed(ctx, "it has no binding, nonce and proof")
	case attributes[0] != "c="+base64.StdEncoding.EncodeToString([]byte(s.header)):
		return outcome{}, s.malformed(ctx, "its binding is not the header of the first one")
	case attributes[1] != "r="+s.nonce && attributes[1] != "r="+s.clientNonce+s.nonce: // the second is librdkafka before 2.6.1
		return outcome{}, s.malformed(ctx, "its nonce is not that of this exchange")
	}
	found, err := s.find(s.name) // again, so that a password that was changed meanwhile is not accepted
	if err != nil {
		return outcome{}, s.refuse(err)
	}
	c, stored := s.credential(found, s.mechanism)
	all := []byte(s.said + "," + signed)
	proven := proves(proof, c, all)
	if !proven && s.origin.Door == postgresGateway && s.mechanism == access.ScramSHA256 {
		c = s.normalized(found, c)
		proven = proves(proof, c, all)
	}
	if !proven || !stored {
		if found.user != nil && !stored {
			s.why = "the user has no password for this mechanism"
		}
		return outcome{}, s.fail(ctx, errWrong)
	}
	answer := base64.StdEncoding.AppendEncode([]byte("v="), s.mechanism.Sign(c.ServerKey, all))
	return outcome{answer: answer, who: s.admitUser(found.user)}, nil
}

// proves reports whether a client's proof of the messages of an exchange was made with the password of a credential.
func proves(proof []byte, c access.Credential, messages []byte) bool {
	clientKey := c.Mechanism.Sign(c.StoredKey, messages)
	subtle.XORBytes(clientKey, clientKey, proof)
	hash := c.Mechanism.Hash()()
	hash.Write(clientKey)
	return hmac.Equal(hash.Sum(nil), c.StoredKey)
}
