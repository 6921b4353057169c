package registered

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
)

// Registry is the schema registry client that a serde uses. *schemas.Client implements it, and InMemory returns one. A rejected
// request returns a *schema.Error.
type Registry interface {
	Register(ctx context.Context, subject string, s schema.Schema) (schema.Version, error)
	Schema(ctx context.Context, id schema.ID) (schema.Schema, error)
	Version(ctx context.Context, subject string, n schema.Number, w schema.Which) (schema.Version, error)
}

// registryTimeout is the timeout of the registry calls for one record.
const registryTimeout = 15 * time.Second

const headerBytes = 5

// Subject returns the subject for the keys or the values of a topic.
func Subject(info serde.Info) string {
	if info.IsKey {
		return info.Topic + "-key"
	}
	return info.Topic + "-value"
}

// memo caches responses. Its zero value is empty.
type memo[K comparable, V any] struct {
	known  atomic.Pointer[map[K]V]
	adding sync.Mutex
}

func (m *memo[K, V]) get(k K) (v V, ok bool) {
	if known := m.known.Load(); known != nil {
		v, ok = (*known)[k]
	}
	return v, ok
}

func (m *memo[K, V]) learn(k K, ask func(context.Context) (V, error)) (V, error) {
	ctx, cancel := context.WithTimeout(context.Background(), registryTimeout)
	defer cancel()
	m.adding.Lock()
	defer m.adding.Unlock()
	v, ok := m.get(k)
	if ok {
		return v, nil
	}
	v, err := ask(ctx)
	if err == nil {
		more := map[K]V{k: v}
		if known := m.known.Load(); known != nil {
			maps.Copy(more, *known)
		}
		m.known.Store(&more)
	}
	return v, err
}

// classify marks a registry's error as retriable or permanent.
func classify(err error) error {
	switch status := schema.CodeOf(err).Status(); {
	case errors.Is(err, serde.ErrUnusable):
		return err
	case status == 0, status == http.StatusTooManyRequests, status >= http.StatusInternalServerError:
		return fmt.Errorf("%w: %w", serde.ErrUnavailable, err)
	}
	return Unusable(err)
}

// Unusable marks the error of a misconfigured serde as serde.ErrUnusable. nil stays nil.
func Unusable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", serde.ErrUnusable, err)
}

// Writer writes the header for one schema. It is safe for concurrent use, and must not be copied.
type Writer struct {
	// Register registers the schema under a subject.
	Register func(ctx context.Context, subject string) (schema.Version, error)

	ids memo[serde.Info, schema.ID]
}

// AppendHeader appends the magic byte and the schema ID, which precede the payload.
func (w *Writer) AppendHeader(dst []byte, info serde.Info) (_ []byte, err error) {
	id, ok := w.ids.get(info)
	if !ok {
		id, err = w.ids.learn(info, func(ctx context.Context) (schema.ID, error) {
			v, err := w.Register(ctx, Subject(info))
			return v.ID, err
		})
		if err != nil {
			return dst, classify(err)
		}
	}
	return binary.BigEndian.AppendUint32(append(dst, 0), uint32(id)), nil
}

// Reader finds the schema that a record was written with. It is safe for concurrent use, and must not be copied.
type Reader[D any] struct {
	Registry Registry
	Type     schema.Type // "": any
	// Prepare builds the decoder for the payloads of a schema. It may be nil if none is needed. Its own errors count as errors of
	// the record.
	Prepare func(s schema.Schema, find func(schema.Reference) (schema.Schema, error)) (D, error)

	decoders memo[schema.ID, D]
}

// Open returns the result of Prepare for the schema of b, and the payload, which aliases b.
func (r *Reader[D]) Open(b []byte) (d D, payload []byte, err error) {
	if len(b) < headerBytes || b[0] != 0 {
		return d, nil, fault.New(fault.InvalidRecord, "%d bytes do not begin with a zero and the id of a schema", len(b)).
			WithHint("write them with a serializer that has a schema registry")
	}
	id := schema.ID(binary.BigEndian.Uint32(b[1:]))
	d, ok := r.decoders.get(id)
	if !ok {
		d, err = r.decoders.learn(id, func(ctx context.Context) (D, error) { return r.prepare(ctx, id) })
	}
	return d, b[headerBytes:], err
}

func (r *Reader[D]) prepare(ctx context.Context, id schema.ID) (d D, err error) {
	asked := func(err error) error {
		if err == nil || schema.CodeOf(err).Status() == http.StatusNotFound {
			return err
		}
		return classify(err)
	}
	s, err := r.Registry.Schema(ctx, id)
	switch err = asked(err); {
	case err == nil && r.Type != "" && s.Type != r.Type:
		err = fmt.Errorf("it is %s, not %s", s.Type, r.Type)
	case err == nil && r.Prepare != nil:
		d, err = r.Prepare(s, func(ref schema.Reference) (schema.Schema, error) {
			v, err := r.Registry.Version(ctx, ref.Subject, ref.Number, schema.AlsoDeleted)
			return v.Schema, asked(err)
		})
	}
	if err != nil && !errors.Is(err, serde.ErrUnavailable) && !errors.Is(err, serde.ErrUnusable) {
		err = fault.New(fault.InvalidRecord, "what was written with the schema %d cannot be read: %w", id, err)
	}
	return d, err
}

// IsNil reports whether v is a nil pointer, map, slice or interface, which a serde writes as null.
func IsNil[T any](v T) bool {
	switch reflect.TypeFor[T]().Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice, reflect.Interface:
		return reflect.ValueOf(&v).Elem().IsNil()
	}
	return false
}
