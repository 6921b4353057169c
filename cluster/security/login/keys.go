package login

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	minFetchInterval = 3 * time.Second // after a fetch that has failed or that a token has caused
	refreshEvery     = 5 * time.Minute // how long a key that the issuer has withdrawn may still be accepted
	rereadEvery      = 10 * time.Second
)

var (
	errForged = badToken("is not signed by a key of the issuer that this node knows")
	errIssuer = fault.New(fault.LoginUnavailable, "the token cannot be checked: the node cannot get the keys of its issuer").
			WithHint("try again; the node's log says why")
)

// keys tracks the signing keys of an issuer. While the issuer cannot be reached, its last keys stay in use.
type keys struct {
	fetch  func(context.Context) ([]byte, error)
	every  time.Duration
	log    *slog.Logger
	wanted chan struct{} // has a value when a token could not be verified
	begun  atomic.Uint64 // counts fetches
	now    atomic.Pointer[keySet]
}

// keySet is the result of one fetch. It never changes.
type keySet struct {
	number   uint64 // 0 before the first
	keys     []jose.JSONWebKey
	problem  error
	replaced chan struct{} // closed by the next fetch
}

// newKeys returns nil without an issuer. A key file must be valid at once, because its errors are not temporary.
func newKeys(o OAuth, log *slog.Logger) (*keys, error) {
	if err := o.Validate(); err != nil || o.Issuer == "" {
		return nil, err
	}
	if _, err := o.client(); err != nil {
		return nil, fmt.Errorf("the authorities of the issuer of tokens: %w", err)
	}
	k := &keys{fetch: o.fetch, every: refreshEvery, log: log, wanted: make(chan struct{}, 1)}
	first := &keySet{replaced: make(chan struct{})}
	if o.inFile() {
		k.every = rereadEvery
		first = k.next(context.Background(), first)
		if first.problem != nil {
			return nil, fault.New(fault.InvalidConfig, "%w", first.problem)
		}
	}
	k.now.Store(first)
	return k, nil
}

// follow fetches keys until ctx ends. However many tokens request a fetch, they cause at most one in minFetchInterval.
func (k *keys) follow(ctx context.Context) {
	for asked := false; ; {
		old := k.now.Load()
		set := k.next(ctx, old)
		if ctx.Err() != nil {
			return
		}
		k.publish(old, set)
		if (asked || set.problem != nil) && backoff.Sleep(ctx, minFetchInterval) != nil {
			return
		}
		if set.problem == nil {
			select {
			case <-k.wanted:
				asked = true
			case <-time.After(k.every):
				asked = false
			case <-ctx.Done():
				return
			}
		}
	}
}

func (k *keys) next(ctx context.Context, old *keySet) *keySet {
	select {
	case <-k.wanted: // this fetch serves all earlier requests
	default:
	}
	set := &keySet{number: k.begun.Add(1), replaced: make(chan struct{})}
	document, err := k.fetch(ctx)
	if err == nil {
		set.keys, err = parseKeys(document)
	}
	if err != nil {
		set.problem = fmt.Errorf("get the keys of tokens: %w", err)
		if !errors.Is(err, errNoKeys) {
			set.keys = old.keys
		}
	}
	return set
}

func (k *keys) publish(old, set *keySet) {
	switch {
	case set.problem != nil && old.problem == nil:
		k.log.Warn("token keys cannot be fetched", "kept", len(set.keys), "err", set.problem)
	case set.problem == nil && old.problem != nil:
		k.log.Info("token keys can be fetched again", "keys", len(set.keys))
	}
	k.now.Store(set)
	close(old.replaced)
}

// verify returns the signed payload. The issuer may have a new key, so an unknown key is rejected only after a fetch that began
// after the authentication did.
func (k *keys) verify(ctx context.Context, closed <-chan struct{}, signed *jose.JSONWebSignature) ([]byte, error) {
	before := k.begun.Load()
	late := time.NewTimer(minFetchInterval + fetchTimeout)
	defer late.Stop()
	for {
		set := k.now.Load()
		payload, known, ok := set.verify(signed)
		switch {
		case ok:
			return payload, nil
		case known:
			k.want() // some issuers give a new key the id of the old one
			return nil, errForged
		case set.problem != nil:
			return nil, errIssuer
		case set.number > before:
			return nil, errForged
		case set.number > 0: // the first fetch needs no request
			k.want()
		}
		select {
		case <-set.replaced:
		case <-late.C:
			return nil, errIssuer
		case <-ctx.Done():
			return nil, canceled(ctx)
		case <-closed:
			return nil, errClosing
		}
	}
}

func (k *keys) want() {
	select {
	case k.wanted <- struct{}{}:
	default:
	}
}

// verify also reports whether the set has a key that the token may refer to. Keys that a token embeds or links to are ignored.
func (s *keySet) verify(signed *jose.JSONWebSignature) (payload []byte, known, ok bool) {
	header := signed.Signatures[0].Header
	for _, key := range s.keys {
		if header.KeyID != "" && key.KeyID != "" && header.KeyID != key.KeyID {
			continue
		}
		known = true
		if key.Algorithm != "" && key.Algorithm != header.Algorithm {
			continue
		}
		if payload, err := signed.Verify(key.Key); err == nil {
			return payload, true, true
		}
	}
	return nil, known, false
}
