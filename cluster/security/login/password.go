package login

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// Password implements listener.Authenticator. The password of either SCRAM mechanism is accepted.
func (s *Service) Password(ctx context.Context, o listener.Origin, user, password string) (*caller.Principal, error) {
	a := s.attempt(o, "password")
	if !o.Private() {
		return nil, a.refuse(notPrivate(fault.AuthenticationFailed, "a password"))
	}
	return a.password(ctx, user, password)
}

func (a *attempt) password(ctx context.Context, name, password string) (*caller.Principal, error) {
	found, err := a.find(name)
	if err != nil {
		return nil, a.refuse(err)
	}
	from := a.origin.Network()
	if a.passwordCache.has(from, found, password) {
		return a.admitUser(found.user), nil
	}
	if err := a.limiter.take(ctx, a.closed, from); err != nil {
		a.why = ""
		return nil, a.refuse(err)
	}
	// The user may have changed during the wait, and another connection of the same client may have done the work.
	found, err = a.find(name)
	if err == nil && !a.passwordCache.has(from, found, password) {
		if a.fits(found, password) {
			a.passwordCache.keep(from, found, password)
		} else {
			err = errWrong
		}
	}
	a.limiter.give()
	if err != nil {
		return nil, a.fail(ctx, err)
	}
	return a.admitUser(found.user), nil
}

// fits takes some milliseconds of CPU time. Each failure costs one key derivation for each mechanism, whichever credentials the
// user has.
func (s *Service) fits(found account, password string) bool {
	var fake []access.Credential
	for _, m := range scramMechanisms {
		if c, stored := s.credential(found, m); !stored {
			fake = append(fake, c)
		} else if derives(c, password) {
			return true
		}
	}
	for _, c := range fake {
		derives(c, password)
	}
	return false
}

func derives(c access.Credential, password string) bool {
	got, err := access.Derive(c.Mechanism, password, c.Salt, c.Iterations)
	return err == nil && hmac.Equal(got.StoredKey, c.StoredKey)
}

// maxCached bounds the cached authentications, at 64 bytes each.
const maxCached = 8192

type digest [sha256.Size]byte

// passwordCache caches correct passwords, so that clients that connect often cost microseconds and need no key derivation.
//
// It must not become a fast way to guess. So an entry applies only to the address that authenticated, and a wrong password
// removes it.
type passwordCache struct {
	key []byte // of this process

	mu     sync.Mutex
	proofs map[digest]digest // by address and name
}

func newPasswordCache() *passwordCache {
	return &passwordCache{key: []byte(rand.Text()), proofs: map[digest]digest{}}
}

// sign includes the stored keys in the proof, so a changed password invalidates it.
func (r *passwordCache) sign(from string, found account, password string) (who, proof digest) {
	mac := hmac.New(sha256.New, r.key)
	add := func(part []byte) {
		mac.Write(binary.BigEndian.AppendUint64(nil, uint64(len(part))))
		mac.Write(part)
	}
	add([]byte(from))
	add([]byte(found.name))
	mac.Sum(who[:0])
	add([]byte(password))
	for _, m := range scramMechanisms {
		c, _ := found.user.Credential(m)
		add(c.StoredKey)
	}
	mac.Sum(proof[:0])
	return who, proof
}

func (r *passwordCache) has(from string, found account, password string) bool {
	who, proof := r.sign(from, found, password)
	r.mu.Lock()
	defer r.mu.Unlock()
	kept, ok := r.proofs[who]
	if ok && found.user != nil && hmac.Equal(kept[:], proof[:]) {
		return true
	}
	delete(r.proofs, who)
	return false
}

func (r *passwordCache) keep(from string, found account, password string) {
	who, proof := r.sign(from, found, password)
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.proofs) >= maxCached {
		for some := range r.proofs {
			delete(r.proofs, some)
			break
		}
	}
	r.proofs[who] = proof
}
