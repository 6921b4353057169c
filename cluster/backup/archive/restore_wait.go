package archive

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

// outageLimit is how long a restore retries one request. S3 throttles for minutes while it scales to a new request rate.
const outageLimit = 15 * time.Minute

var outageBackoff = backoff.Policy{Min: 250 * time.Millisecond, Max: 15 * time.Second, Jitter: 0.5}

// Retry repeats a request while its store is throttled or down. Progress.Retry says so for as long as any request waits.
func (t *Transfer) Retry(ctx context.Context, request func() error) error {
	err := request()
	if !errors.Is(err, objectstore.ErrUnavailable) || ctx.Err() != nil {
		return err
	}
	t.update(func(p *backup.Progress) {
		if t.waiting++; t.waiting == 1 {
			p.Retry = fmt.Sprintf("waiting up to %.0f minutes for the store: %s", outageLimit.Minutes(), withoutHint(err))
		}
	})
	defer t.update(func(p *backup.Progress) {
		if t.waiting--; t.waiting == 0 {
			p.Retry = ""
		}
	})
	limited, cancel := context.WithTimeout(ctx, outageLimit)
	defer cancel()
	return backoff.Retry(limited, outageBackoff, func() (bool, error) {
		err := request()
		return errors.Is(err, objectstore.ErrUnavailable), err
	})
}

// confirm is Retry for a read. It reads again before it calls an object unreadable, because a response can be wrong on its own.
func (t *Transfer) confirm(ctx context.Context, read func() error) error {
	if err := t.Retry(ctx, read); !unreadable(err) {
		return err
	}
	return t.Retry(ctx, read)
}

// Open is the function Open, with Retry.
func (t *Transfer) Open(ctx context.Context, store objectstore.Store, id string) (m *Manifest, err error) {
	err = t.Retry(ctx, func() error {
		m, err = Open(ctx, store, id)
		return err
	})
	return m, err
}

func withoutHint(err error) string {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return strings.TrimSuffix(err.Error(), "; "+f.Hint)
	}
	return err.Error()
}

const partialHint = "or restore another backup with --id, or all that can be read with --allow-partial"

// withRemedy says how a restore gets past an unreadable object. The store's own hint, which comes first, says how to get it back.
func withRemedy(err error) error {
	if !unreadable(err) {
		return err
	}
	hint := partialHint
	if errors.Is(err, objectstore.ErrArchived) {
		hint = "millstream backup verify lists all objects to retrieve; then run the restore again, " + hint
	}
	return fault.New(fault.StorageError, "%w", err).WithHint("%s", hint)
}
