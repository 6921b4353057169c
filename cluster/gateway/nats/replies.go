package nats

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"hash"
	"sync"

	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

const (
	// maxReplyBytes bounds the reply subject of a connection with a login, so that it fits a responder's line when it is sealed.
	maxReplyBytes = 1024
	// sealBytes is how much of the digest a seal has.
	sealBytes = 12
)

// replies lets those who get the requests of one connection answer them without a rule. They see the reply subject as
//
//	_SEALED_.<connection>.<seal>.<the reply subject>
//
// and everybody may publish there. What has the right seal goes on to that connection, and to no other. So a responder can neither
// read nor forge answers to other requests, a reply subject makes nobody publish anywhere else, and no member keeps a list of
// requests. It implements router.Outlet.
type replies struct {
	router *router.Router
	route  *router.Conn
	own    *router.Circle
	prefix string // up to the seal
	sealed []byte // the newest; the reader's

	mu  sync.Mutex
	mac hash.Hash
	sum []byte
}

func newReplies(r *router.Router, own *router.Circle) *replies {
	const nameBytes = 16 // 80 bits
	p := &replies{router: r, own: own, prefix: router.SealedPrefix + rand.Text()[:nameBytes] + "."}
	p.mac = hmac.New(sha256.New, []byte(rand.Text()))
	p.route = r.Attach(p)
	_ = p.route.Subscribe([]byte(p.prefix+">"), nil, []byte("1")) // the first of a connection is never refused
	p.route.Flush(nil)
	return p
}

// seal returns the subject under which others answer to reply. It is valid until the next call.
func (p *replies) seal(reply []byte) []byte {
	p.sealed = p.appendSeal(append(p.sealed[:0], p.prefix...), reply)
	p.sealed = append(append(p.sealed, '.'), reply...)
	return p.sealed
}

func (p *replies) appendSeal(dst, reply []byte) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mac.Reset()
	p.mac.Write(reply)
	p.sum = p.mac.Sum(p.sum[:0])
	return base64.RawURLEncoding.AppendEncode(dst, p.sum[:sealBytes])
}

// Deliver implements router.Outlet.
func (p *replies) Deliver(_ string, m nats.Message) bool {
	var room [2 * sealBytes]byte
	rest, ours := bytes.CutPrefix(m.Subject, []byte(p.prefix)) // a delivery of another member has a subject of its own
	seal, reply, _ := bytes.Cut(rest, []byte{'.'})
	if !ours || !hmac.Equal(seal, p.appendSeal(room[:0], reply)) {
		return false
	}
	m.Subject = reply
	return p.router.SendAmong(&m, p.own)
}

// Wake implements router.Outlet. Deliver has woken the connection.
func (*replies) Wake() {}

// Crowded implements router.Outlet.
func (*replies) Crowded(func()) bool { return false }
