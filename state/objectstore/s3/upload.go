package s3

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/hex"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/s3client"
)

const (
	partBytes    = 17 << 20 // a segment of 64 MiB has four parts, with its last batch and its footer
	smallBytes   = 1 << 20  // an object up to this size does not allocate a whole part
	abortTimeout = 2 * time.Second
	nonceKey     = "Millstream-Upload"
)

var partBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Put sends an object of up to one part with one request, and a larger one as a multipart upload.
func (s *store) Put(ctx context.Context, key string, write func(io.Writer) error) error {
	if err := objectstore.CheckKey(key); err != nil {
		return err
	}
	u := &upload{store: s, key: key, nonce: rand.Text()}
	pooled := partBuffers.Get().(*[]byte)
	w := &partWriter{buffer: (*pooled)[:0], flush: func(part []byte) error { return u.sendPart(ctx, part) }}
	err := write(w)
	if err = cmp.Or(err, w.err); err == nil {
		err = u.finish(ctx, w.buffer)
	}
	if err != nil && u.id != "" {
		u.abort(ctx)
	}
	if err != nil && u.hasCRC {
		err = s.failedWithCRC(err)
	}
	*pooled = w.buffer
	partBuffers.Put(pooled)
	return err
}

// partWriter flushes a full buffer once more bytes follow.
type partWriter struct {
	buffer []byte
	flush  func(part []byte) error
	err    error
}

func (w *partWriter) Write(p []byte) (written int, err error) {
	if len(w.buffer)+len(p) > smallBytes {
		w.buffer = slices.Grow(w.buffer, partBytes-len(w.buffer))
	}
	for written < len(p) && w.err == nil {
		if n := min(len(p)-written, partBytes-len(w.buffer)); n > 0 {
			w.buffer = append(w.buffer, p[written:written+n]...)
			written += n
		} else {
			w.err, w.buffer = w.flush(w.buffer), w.buffer[:0]
		}
	}
	return written, w.err
}

// upload is one call of Put.
type upload struct {
	*store
	key   string
	id    string // of the multipart upload, once it has begun
	nonce string // in the object's metadata
	parts []minio.CompletePart

	hasCRC      bool // its parts have a CRC-32C in the place of an MD5
	unconfirmed bool // a response lacked that checksum, so they have both
}

func (u *upload) options() minio.PutObjectOptions {
	return minio.PutObjectOptions{UserMetadata: map[string]string{nonceKey: u.nonce}, DisableContentSha256: true}
}

// create begins a multipart upload.
func (u *upload) create(ctx context.Context) (err error) {
	options := u.options()
	if u.hasCRC {
		options.UserMetadata["X-Amz-Checksum-Algorithm"] = minio.ChecksumCRC32C.String() // the library sends it as a header of that name
	}
	u.id, err = u.client.NewMultipartUpload(ctx, u.bucket, u.prefix+u.key, options)
	return err
}

// send gives each attempt a reader of data.
func (u *upload) send(ctx context.Context, data []byte, put func(ctx context.Context, body io.Reader) error) error {
	return u.request(ctx, "put", u.key, len(data), func(ctx context.Context) error {
		body := &revocableReader{data: data}
		defer body.revoke()
		return put(ctx, body)
	})
}

func (u *upload) sendPart(ctx context.Context, data []byte) error {
	if u.id == "" {
		u.hasCRC = u.verifiesCRC(ctx, u.key)
		if err := u.request(ctx, "put", u.key, 0, u.create); err != nil {
			return err
		}
	}
	var md5Sum, crc string
	if u.hasCRC {
		crc = crcOf(data)
	}
	return u.send(ctx, data, func(ctx context.Context, body io.Reader) error {
		if md5Sum == "" && (!u.hasCRC || u.unconfirmed) {
			md5Sum = md5Of(data)
		}
		part, err := u.client.PutObjectPart(ctx, u.bucket, u.prefix+u.key, u.id, len(u.parts)+1, body, int64(len(data)), partOptions(md5Sum, crc))
		switch {
		case err != nil:
			return err
		case part.ETag == "":
			return errNoObject
		case md5Sum == "" && part.ChecksumCRC32C != crc:
			u.unconfirmed = true
			u.distrustCRC()
			return errUnconfirmed
		}
		u.parts = append(u.parts, minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag, ChecksumCRC32C: crc})
		return nil
	})
}

func (u *upload) sendWhole(ctx context.Context, data []byte) error {
	attempts, checksum := 0, md5Of(data)
	return u.send(ctx, data, func(ctx context.Context, body io.Reader) error {
		info, err := u.client.PutObject(ctx, u.bucket, u.prefix+u.key, body, int64(len(data)), checksum, "", u.options())
		switch attempts++; {
		case err == nil && info.ETag == "":
			return errNoObject
		case attempts > 1 && denied(err):
			sum := md5.Sum(data)
			return u.unlessStored(ctx, u.key, u.nonce, hex.EncodeToString(sum[:]), err)
		}
		return err
	})
}

func (u *upload) finish(ctx context.Context, rest []byte) error {
	if u.id == "" {
		return u.sendWhole(ctx, rest)
	}
	if err := u.sendPart(ctx, rest); err != nil {
		return err
	}
	return u.request(ctx, "put", u.key, 0, func(ctx context.Context) error {
		_, err := u.client.CompleteMultipartUpload(ctx, u.bucket, u.prefix+u.key, u.id, u.parts, minio.PutObjectOptions{})
		if s3client.Response(err).Code == "NoSuchUpload" || denied(err) {
			return u.unlessStored(ctx, u.key, u.nonce, "", err)
		}
		return err
	})
}

// unlessStored drops the rejection of a retry if the object has the nonce or the ETag of this write. Then an attempt whose response was
// lost has stored it, and the multipart upload is gone, or the bucket forbids overwriting.
func (s *store) unlessStored(ctx context.Context, key, nonce, etag string, rejection error) error {
	info, err := s.head(ctx, key)
	if transient(err) || err == nil && (info.ETag == etag || nonce != "" && info.UserMetadata[nonceKey] == nonce) {
		return err
	}
	return rejection
}

// abort frees the parts, also after ctx has ended. If it fails, they are left to the bucket's lifecycle rule.
func (u *upload) abort(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	_ = u.request(ctx, "delete", u.key, 0, func(ctx context.Context) error {
		return u.client.AbortMultipartUpload(ctx, u.bucket, u.prefix+u.key, u.id)
	})
}

// revocableReader lets a buffer be reused: net/http may still read a request's body after the request has failed.
type revocableReader struct {
	mu   sync.Mutex
	data []byte
}

func (r *revocableReader) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.data) == 0 {
		return 0, io.EOF
	}
	n := copy(p, r.data)
	r.data = r.data[n:]
	return n, nil
}

func (r *revocableReader) revoke() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.data = nil
}
