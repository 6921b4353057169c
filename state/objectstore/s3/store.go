package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/s3client"
)

const pageObjects = 1000 // the most that S3 lists in one response

// store is an objectstore.Store under a prefix of a bucket.
type store struct {
	client      s3client.Client
	credentials *credentials.Credentials
	bucket      string
	prefix      string // empty, or ends in a slash
	attempts    int
	observer    objectstore.Observer
}

func (s *store) URL(key string) string {
	return strings.TrimSuffix("s3://"+s.bucket+"/"+s.prefix+key, "/")
}

func (s *store) Close() error { return s.client.Close() }

func (s *store) Get(ctx context.Context, key string, offset int64, into []byte) error {
	if len(into) == 0 { // HTTP has no empty range
		_, err := s.Stat(ctx, key)
		return err
	}
	return s.request(ctx, "get", key, len(into), func(ctx context.Context) error {
		_, err := s.getRange(ctx, key, offset, into)
		return err
	})
}

// getRange tells a short object, which is damage, from a short response, which is retried.
func (s *store) getRange(ctx context.Context, key string, offset int64, into []byte) (objectstore.Object, error) {
	end := offset + int64(len(into))
	var options minio.GetObjectOptions
	options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, end-1))
	body, info, header, err := s.client.GetObject(ctx, s.bucket, s.prefix+key, options)
	if s3client.Response(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		err = objectstore.TooShort(s.URL(key), end)
	}
	if err != nil {
		return objectstore.Object{}, err
	}
	defer func() { _ = body.Close() }()
	object := objectstore.Object{Key: key, Size: info.Size, Modified: info.LastModified}
	var first, last int64
	sent := header.Get("Content-Range")
	if sent != "" {
		_, err = fmt.Sscanf(sent, "bytes %d-%d/%d", &first, &last, &object.Size)
	}
	switch {
	case err != nil || first != offset || object.Size < 0:
		return object, fmt.Errorf("the server sent the range %.60q for bytes %d-%d", sent, offset, end-1)
	case object.Size < end:
		return object, objectstore.TooShort(s.URL(key), end)
	}
	if n, err := io.ReadFull(body, into); err != nil {
		return object, fmt.Errorf("the response ended after %d of %d bytes: %w", n, len(into), err)
	}
	return object, nil
}

// Stat reads the first byte. A HEAD costs the same, but has no error document to tell a missing bucket from a missing object.
func (s *store) Stat(ctx context.Context, key string) (object objectstore.Object, err error) {
	err = s.request(ctx, "stat", key, 0, func(ctx context.Context) (err error) {
		if object, err = s.getRange(ctx, key, 0, make([]byte, 1)); !errors.Is(err, objectstore.ErrDamaged) {
			return err
		}
		empty, err := s.client.StatObject(ctx, s.bucket, s.prefix+key, minio.StatObjectOptions{})
		object = objectstore.Object{Key: key, Size: empty.Size, Modified: empty.LastModified}
		return err
	})
	return object, err
}

func (s *store) List(ctx context.Context, prefix string) iter.Seq2[objectstore.Object, error] {
	return func(yield func(objectstore.Object, error) bool) {
		for after := ""; ; {
			page, err := s.listPage(ctx, prefix, after)
			if err != nil {
				yield(objectstore.Object{}, err)
				return
			}
			for _, object := range page {
				folderMarker := object.Key == "" || strings.HasSuffix(object.Key, "/") // consoles create them
				if !folderMarker && !yield(object, nil) {
					return
				}
			}
			if len(page) < pageObjects {
				return
			}
			after = s.prefix + page[len(page)-1].Key
		}
	}
}

// listPage collects a page before any of it is yielded, so that a retry repeats no object.
func (s *store) listPage(ctx context.Context, prefix, after string) (page []objectstore.Object, err error) {
	options := minio.ListObjectsOptions{Prefix: s.prefix + prefix, StartAfter: after, Recursive: true, MaxKeys: pageObjects}
	err = s.request(ctx, "list", prefix+"*", 0, func(ctx context.Context) error {
		page = nil
		for info := range s.client.ListObjectsIter(ctx, s.bucket, options) {
			if info.Err != nil {
				return info.Err
			}
			if !strings.HasPrefix(info.Key, options.Prefix) || info.Key == after { // callers delete what is listed
				return fmt.Errorf("the server listed %.100q, which was not asked for", info.Key)
			}
			page = append(page, objectstore.Object{Key: info.Key[len(s.prefix):], Size: info.Size, Modified: info.LastModified})
			if len(page) == pageObjects {
				break
			}
		}
		return ctx.Err()
	})
	return page, err
}

func (s *store) Delete(ctx context.Context, key string) error {
	return s.request(ctx, "delete", key, 0, func(ctx context.Context) error {
		if err := s.client.RemoveObject(ctx, s.bucket, s.prefix+key, minio.RemoveObjectOptions{}); !noSuchKey(err) {
			return err
		}
		return nil
	})
}

func (s *store) Copy(ctx context.Context, key string, from objectstore.Store, fromKey string) error {
	source, ok := from.(*store)
	if !ok || source.client.EndpointURL().Host != s.client.EndpointURL().Host {
		return objectstore.CopyThrough(ctx, s, key, from, fromKey)
	}
	if err := objectstore.CheckKey(fromKey); err != nil {
		return err
	}
	rejected := false
	err := s.request(ctx, "copy", key, 0, func(ctx context.Context) error {
		info, err := s.client.CopyObject(ctx, source.bucket, source.prefix+fromKey, s.bucket, s.prefix+key, nil,
			minio.CopySrcOptions{}, minio.PutObjectOptions{})
		if err == nil && info.ETag == "" { // minio-go takes an error document with status 200 for a result
			err = errors.New("the server did not finish the copy")
		}
		rejected = err != nil && !transient(err)
		return err
	})
	if rejected { // the source may need its own credentials, or be too large; if it is missing, this names it
		return objectstore.CopyThrough(ctx, s, key, from, fromKey)
	}
	return err
}
