package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/minio/minio-go/v7"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// What an object of the sink says of itself.
const (
	metaLast   = "X-Amz-Meta-Last-Offset"
	metaNewest = "X-Amz-Meta-Newest-Time" // in milliseconds, of this object and all before it
)

// The ends of the sink's names.
const (
	suffixRecords = ".records.jsonl"
	suffixValues  = ".values.txt"
	suffixGzip    = ".gz"
)

var linkName = regexp.MustCompile(`^((?s).*/)([0-9]{20})\.(records\.jsonl|values\.txt)(\.gz)?$`)

// parseLink takes apart the name of an object that the sink has written.
func parseLink(name string) (folder string, first record.Offset, ok bool) {
	m := linkName.FindStringSubmatch(name)
	if m == nil {
		return "", 0, false
	}
	n, err := strconv.ParseInt(m[2], 10, 64)
	return m[1], record.Offset(n), err == nil
}

// chain is the objects of one folder, and the next one as far as it has been gathered.
type chain struct {
	folder    string
	partition connect.Partition
	last      record.Offset // of the last record that it has, also in lines; -1: none
	newest    int64         // the highest time of all its records

	lines        []byte
	count        int
	first        record.Offset
	begun, since time.Time // the first record's time, and the clock's then
}

// findEnd looks for the last object. It is near from, unless the group has been set back, so the listing begins there.
func (b *bucket) findEnd(ctx context.Context, c *chain, from record.Offset) error {
	c.last = -1
	var name string
	for back := record.Offset(1 << 17); ; back <<= 4 {
		start := max(0, from-back)
		if back > 1<<50 {
			start = 0
		}
		options := minio.ListObjectsOptions{Prefix: c.folder, StartAfter: fmt.Sprintf("%s%020d", c.folder, start), Recursive: true}
		for object, err := range b.list(ctx, options) {
			if err != nil {
				return err
			}
			if folder, _, ok := parseLink(object.Key); ok && folder == c.folder {
				name = max(name, object.Key)
			}
		}
		if name != "" {
			return b.readEnd(ctx, c, name)
		}
		if start == 0 {
			return nil
		}
	}
}

func (b *bucket) readEnd(ctx context.Context, c *chain, name string) error {
	info, err := b.client.StatObject(ctx, b.name, name, minio.StatObjectOptions{})
	if err != nil {
		return fmt.Errorf("look at %q: %w", name, err)
	}
	last, err := strconv.ParseInt(info.Metadata.Get(metaLast), 10, 64)
	if err == nil {
		c.last = record.Offset(last)
		c.newest, err = strconv.ParseInt(info.Metadata.Get(metaNewest), 10, 64)
	}
	if err != nil {
		return fmt.Errorf("%q does not say where it ends: it has been copied without its metadata; try another topics.dir", name)
	}
	return nil
}

// put writes what has been gathered. A life that has been replaced may still have an upload under way: it is to the name that the new
// life writes next, so only one of them gets it.
func (b *bucket) put(ctx context.Context, c *chain, config connect.Config) error {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	options := minio.PutObjectOptions{ContentType: "application/x-ndjson", DisableContentSha256: true, UserMetadata: map[string]string{
		metaLast: strconv.FormatInt(int64(c.last), 10), metaNewest: strconv.FormatInt(c.newest, 10),
	}}
	body, suffix := c.lines, suffixRecords
	if config["format"] == "values" {
		suffix, options.ContentType = suffixValues, "text/plain"
	}
	if config["s3.compression.type"] == "gzip" {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write(body) // a buffer takes all
		_ = w.Close()
		body, suffix, options.ContentType = packed.Bytes(), suffix+suffixGzip, "application/gzip"
	}
	if config.Bool("s3.conditional.writes") {
		options.SetMatchETagExcept("*")
	}
	name := fmt.Sprintf("%s%020d%s", c.folder, c.first, suffix)
	weak, strong := md5.Sum(body), sha256.Sum256(body) // a bucket with locks asks for the first, the signature covers the second
	_, err := b.client.PutObject(ctx, b.name, name, bytes.NewReader(body), int64(len(body)),
		base64.StdEncoding.EncodeToString(weak[:]), hex.EncodeToString(strong[:]), options)
	switch {
	case code(err) == "PreconditionFailed":
		return fmt.Errorf("%q has been written meanwhile, by an earlier life of the task or by another connector: %w", name, err)
	case code(err) == "NotImplemented":
		return fmt.Errorf("write %q: %w: try s3.conditional.writes false", name, err)
	case err != nil:
		return fmt.Errorf("write %q: %w", name, err)
	}
	return nil
}
