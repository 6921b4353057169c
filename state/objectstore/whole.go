package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// copyBytes is how much CopyThrough reads with one request.
const copyBytes = 8 << 20

// PutBytes stores data under key.
func PutBytes(ctx context.Context, s Store, key string, data []byte) error {
	return s.Put(ctx, key, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// GetBytes returns a whole object, with two requests. Errors: ErrNotFound, and ErrDamaged if it has more than maxBytes.
func GetBytes(ctx context.Context, s Store, key string, maxBytes int64) ([]byte, error) {
	object, err := s.Stat(ctx, key)
	if err != nil {
		return nil, err
	}
	if object.Size < 0 || object.Size > maxBytes {
		return nil, Damaged(s.URL(key), fmt.Sprintf("it has %d bytes, and the limit is %d", object.Size, maxBytes))
	}
	data := make([]byte, object.Size)
	if err := s.Get(ctx, key, 0, data); err != nil {
		return nil, err
	}
	return data, nil
}

type onServerOnly struct{}

// OnServerOnly returns a context with which a Copy fails with errors.ErrUnsupported instead of passing through this process. It is for
// callers that verify all bytes that they read.
func OnServerOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, onServerOnly{}, true)
}

// CopyThrough copies an object through this process. Stores fall back to it in their Copy.
func CopyThrough(ctx context.Context, to Store, key string, from Store, fromKey string) error {
	if ctx.Value(onServerOnly{}) != nil {
		return errors.ErrUnsupported
	}
	object, err := from.Stat(ctx, fromKey)
	if err != nil {
		return err
	}
	return to.Put(ctx, key, func(w io.Writer) error {
		buffer := make([]byte, min(object.Size, copyBytes))
		for offset := int64(0); offset < object.Size; offset += copyBytes {
			part := buffer[:min(object.Size-offset, copyBytes)]
			if err := from.Get(ctx, fromKey, offset, part); err != nil {
				return err
			}
			if _, err := w.Write(part); err != nil {
				return err
			}
		}
		return nil
	})
}

// TooShort returns the error of a Get that reaches beyond the end of the object.
func TooShort(url string, end int64) error {
	return Damaged(url, fmt.Sprintf("it has fewer than %d bytes", end))
}
