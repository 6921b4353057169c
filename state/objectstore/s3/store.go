package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/s3client"
)

const pageObjects = 1000 // the most that S3 lists in one response

// store is an objectstore.Store under a prefix of a bucket.
type store struct {
	client           s3client.Client
	credentials      *credentials.Credentials
	bucket           string
	prefix           string // empty, or ends in a slash
	endpoint, region string // as configured
	pathStyle        bool
	attempts         int
	observer         objectstore.Observer
	crc              atomic.Pointer[crcSupport] // nil before the first multipart upload
}

func (s *store) URL(key string) string {
	return strings.TrimSuffix("s3://"+s.bucket+"/"+s.prefix+key, "/")
}

// Connection returns what other programs need to reach the bucket, apart from credentials. endpoint is empty for Amazon S3.
func (s *store) Connection() (endpoint, region string, pathStyle bool) {
	return s.endpoint, s.region, s.pathStyle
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

// getRange tells a short object, which is damage, from a short response, which is retried. It also describes a short object.
func (s *store) getRange(ctx context.Context, key string, offset int64, into []byte) (objectstore.Object, error) {
	end := offset + int64(len(into))
	var options minio.GetObjectOptions
	options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, end-1))
	body, info, header, err := s.client.GetObject(ctx, s.bucket, s.prefix+key, options)
	if s3client.Response(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return s.confirmShort(ctx, key, end)
	}
	if err != nil {
		return objectstore.Object{}, err
	}
	defer func() { _ = body.Close() }()
	object, sent := describe(key, info), header.Get("Content-Range")
	first, last := int64(0), info.Size-1
	if sent != "" {
		_, err = fmt.Sscanf(sent, "bytes %d-%d/%d", &first, &last, &object.Size)
	}
	switch {
	case err != nil || first != offset || object.Size < 0 || last != min(end, object.Size)-1:
		return object, fmt.Errorf("the server sent the range %.60q for bytes %d-%d", sent, offset, end-1)
	case isDocument(info) || sent == "" && info.ETag == "":
		return object, errNoObject
	case object.Size < end && sent == "":
		return s.confirmShort(ctx, key, end)
	case object.Size < end:
		return object, objectstore.TooShort(s.URL(key), end)
	}
	if n, err := io.ReadFull(body, into); err != nil {
		return object, fmt.Errorf("the response ended after %d of %d bytes: %w", n, len(into), err)
	}
	return object, nil
}

// confirmShort asks for the size of an object after a response without a range, which a proxy may have made up.
func (s *store) confirmShort(ctx context.Context, key string, end int64) (objectstore.Object, error) {
	info, err := s.head(ctx, key)
	switch {
	case err != nil:
		return objectstore.Object{}, err
	case info.Size >= end:
		return objectstore.Object{}, fmt.Errorf("the server sent no range up to byte %d of %d", end, info.Size)
	}
	return describe(key, info), objectstore.TooShort(s.URL(key), end)
}

func (s *store) head(ctx context.Context, key string) (minio.ObjectInfo, error) {
	info, err := s.client.StatObject(ctx, s.bucket, s.prefix+key, minio.StatObjectOptions{})
	if err == nil && (isDocument(info) || info.ETag == "" || info.Size < 0) {
		return minio.ObjectInfo{}, errNoObject
	}
	return info, err
}

var errNoObject = errors.New("the response is not about the object: it is HTML or XML, or has no ETag")

// isDocument recognizes an error page. Objects are uploaded as application/octet-stream.
func isDocument(info minio.ObjectInfo) bool {
	return strings.Contains(info.ContentType, "html") || strings.Contains(info.ContentType, "xml")
}

func describe(key string, info minio.ObjectInfo) objectstore.Object {
	return objectstore.Object{Key: key, Size: info.Size, Modified: info.LastModified}
}

// Stat reads the first byte. A HEAD costs the same, but has no error document to tell a missing bucket from a missing object. So an
// archived object that has been retrieved does not count as archived here, as it does in a listing.
func (s *store) Stat(ctx context.Context, key string) (object objectstore.Object, err error) {
	err = s.request(ctx, "stat", key, 0, func(ctx context.Context) (err error) {
		switch object, err = s.getRange(ctx, key, 0, make([]byte, 1)); {
		case errors.Is(err, objectstore.ErrDamaged): // it is empty
			return nil
		case archived(err):
			info, headErr := s.head(ctx, key)
			if object = describe(key, info); headErr == nil || transient(headErr) {
				object.Archived, err = true, headErr
			}
		}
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
		previous := after
		for info := range s.client.ListObjectsIter(ctx, s.bucket, options) {
			if info.Err != nil {
				return info.Err
			}
			if !strings.HasPrefix(info.Key, options.Prefix) { // callers delete what is listed
				return fmt.Errorf("the server listed %.100q, which was not asked for", info.Key)
			}
			if !follows(info.Key, previous) {
				return fmt.Errorf("the server listed %.100q again, or out of order", info.Key)
			}
			object := describe(info.Key[len(s.prefix):], info)
			object.Archived = info.StorageClass == "GLACIER" || info.StorageClass == "DEEP_ARCHIVE"
			page, previous = append(page, object), info.Key
			if len(page) == pageObjects {
				break
			}
		}
		return ctx.Err()
	})
	return page, err
}

// follows accepts S3's order, and that of servers that walk folders, where "a/b" comes before "a-b".
func follows(key, previous string) bool {
	return key > previous || slices.Compare(strings.Split(key, "/"), strings.Split(previous, "/")) > 0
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
	rejected, attempts := false, 0
	err := s.request(ctx, "copy", key, 0, func(ctx context.Context) error {
		_, err := s.client.CopyObject(ctx, source.bucket, source.prefix+fromKey, s.bucket, s.prefix+key, nil,
			minio.CopySrcOptions{}, minio.PutObjectOptions{})
		if attempts++; attempts > 1 && denied(err) {
			original, headErr := source.head(ctx, fromKey)
			if headErr != nil {
				return headErr
			}
			err = s.unlessStored(ctx, key, original.UserMetadata[nonceKey], original.ETag, err)
		}
		rejected = err != nil && !transient(err)
		return err
	})
	if rejected { // the source may need its own credentials, or be too large; if it is missing, this names it
		return objectstore.CopyThrough(ctx, s, key, from, fromKey)
	}
	return err
}
