package s3

// Content-MD5 is the checksum that all S3 servers verify, but it takes most of an upload's CPU. CRC-32C is almost free. Some servers
// reject its header, some ignore it, and some repeat it in their response unchecked. So a server must show that it rejects a wrong one.
//
// Only a multipart upload can be tried without leaving an object, which a bucket's lock might keep. So smaller objects always have MD5.

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/s3client"
)

const (
	// probeEvery is how long the result of a probe holds. The server may be replaced, or may only have been down.
	probeEvery   = time.Hour
	probeTimeout = 10 * time.Second
)

// mismatchCodes say that a body does not have its checksum. The second is MinIO's.
var mismatchCodes = []string{"BadDigest", "XAmzContentChecksumMismatch"}

var errUnconfirmed = errors.New("the server has not confirmed the checksum of a part")

// crcSupport is the result of a probe. It is immutable.
type crcSupport struct {
	verified bool
	at       time.Time
}

func md5Of(data []byte) string {
	sum := md5.Sum(data)
	return base64.StdEncoding.EncodeToString(sum[:])
}

func crcOf(data []byte) string { return minio.ChecksumCRC32C.ChecksumBytes(data).Encoded() }

func partOptions(md5Sum, crc string) minio.PutObjectPartOptions {
	options := minio.PutObjectPartOptions{Md5Base64: md5Sum, CustomHeader: http.Header{}, DisableContentSha256: true}
	if crc != "" {
		options.CustomHeader.Set(minio.ChecksumCRC32C.Key(), crc)
	}
	return options
}

// verifiesCRC probes under a key that is about to be written, if that is due. Other uploads use MD5 meanwhile.
func (s *store) verifiesCRC(ctx context.Context, key string) bool {
	if last := s.crc.Load(); (last == nil || time.Since(last.at) >= probeEvery) && s.crc.CompareAndSwap(last, &crcSupport{at: time.Now()}) {
		s.crc.Store(&crcSupport{s.probeCRC(ctx, key), time.Now()})
	}
	return s.crc.Load().verified
}

// probeCRC sends a small part with a wrong checksum and with the right one. It expects rejections, so it neither retries nor counts them.
func (s *store) probeCRC(ctx context.Context, key string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	u, began := &upload{store: s, key: key, nonce: "probe", hasCRC: true}, time.Now()
	err := u.create(ctx)
	if s.observer.Report("put", began, 0, nil); err != nil {
		return false
	}
	defer u.abort(ctx)
	body := []byte("probe")
	send := func(crc string) (minio.ObjectPart, error) {
		defer s.observer.Report("put", time.Now(), 0, nil)
		return s.client.PutObjectPart(ctx, s.bucket, s.prefix+key, u.id, 1, bytes.NewReader(body), int64(len(body)), partOptions("", crc))
	}
	if _, err := send(crcOf(body[1:])); !slices.Contains(mismatchCodes, s3client.Response(err).Code) {
		return false
	}
	part, err := send(crcOf(body))
	return err == nil && part.ChecksumCRC32C == crcOf(body)
}

func (s *store) distrustCRC() { s.crc.Store(&crcSupport{at: time.Now()}) }

// failedWithCRC lets the next uploads use MD5, in case the server fails at a step that the probe lacks. So a rejection is worth a retry.
func (s *store) failedWithCRC(err error) error {
	status := s3client.Response(err).StatusCode
	if status != 0 {
		s.distrustCRC()
	}
	if status == http.StatusBadRequest || status == http.StatusNotImplemented {
		return objectstore.Unavailable(err)
	}
	return err
}
