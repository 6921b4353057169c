package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/minio/minio-go/v7"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// The metadata of the sink's objects.
const (
	metaLast    = "X-Amz-Meta-Last-Offset"
	metaNewest  = "X-Amz-Meta-Newest-Time" // in milliseconds, of this object and all before it
	metaTopic   = "X-Amz-Meta-Topic"       // the topic that the offsets belong to, if the name does not show it
	metaTopicID = "X-Amz-Meta-Topic-Id"    // its id; release 0.3.0 neither writes nor reads it
	metaBranch  = "X-Amz-Meta-History"     // the history.Branch that they belong to, after a restore or a recovery
)

// The suffixes of the sink's object names.
const (
	suffixRecords = ".records.jsonl"
	suffixValues  = ".values.txt"
	suffixGzip    = ".gz"
)

var linkName = regexp.MustCompile(`^((?s).*/)([0-9]{20})\.(records\.jsonl|values\.txt)(\.gz)?$`)

// parseLink parses the name of an object that the sink has written.
func parseLink(name string) (folder string, first record.Offset, ok bool) {
	m := linkName.FindStringSubmatch(name)
	if m == nil {
		return "", 0, false
	}
	n, err := strconv.ParseInt(m[2], 10, 64)
	return m[1], record.Offset(n), err == nil
}

// chain is the sequence of objects in one folder, with the buffer of the next object.
type chain struct {
	folder    string
	stem      string // the prefix before the offset in a name for format.class; otherwise ""
	partition connect.Partition
	topicID   string         // "": unknown
	last      record.Offset  // of the last record, including those buffered in lines; -1: none
	newest    int64          // the highest time of all its records
	branch    history.Branch // of the partition
	foreign   record.Offset  // the offsets from here to last have records of another branch or topic

	lines        []byte
	count        int
	first        record.Offset
	begun, since time.Time // the first record's timestamp, and the wall-clock time when it was added
}

// name returns the name of the object that starts at an offset, without its suffix.
func (c *chain) name(first record.Offset) string {
	if c.stem != "" {
		return fmt.Sprintf("%s%s%010d", c.folder, c.stem, first)
	}
	return fmt.Sprintf("%s%020d", c.folder, first)
}

// firstOf is the first offset of an object; false for one that is not of this chain.
func (c *chain) firstOf(name string) (record.Offset, bool) {
	if c.stem == "" {
		folder, first, ok := parseLink(name)
		return first, ok && folder == c.folder
	}
	rest, ok := strings.CutPrefix(name, c.folder+c.stem)
	m := classEnd.FindStringSubmatch(rest)
	if !ok || m == nil {
		return 0, false
	}
	n, err := strconv.ParseInt(m[1], 10, 64)
	return record.Offset(n), err == nil
}

// findEnd finds the last object. It is near from unless the group's offset was reset, so the listing starts there.
func (b *bucket) findEnd(ctx context.Context, c *chain, from record.Offset) error {
	c.last, c.foreign = -1, math.MaxInt64
	name, last := "", record.Offset(-1)
	for back := record.Offset(1 << 17); ; back <<= 4 {
		start := max(0, from-back)
		if back > 1<<50 || c.stem != "" && from >= 1e9 { // names with more than ten digits sort before those with ten
			start = 0
		}
		options := minio.ListObjectsOptions{Prefix: c.folder, StartAfter: c.name(start), Recursive: true}
		for object, err := range b.list(ctx, options) {
			if err != nil {
				return err
			}
			if first, ok := c.firstOf(object.Key); ok && first >= last {
				name, last = object.Key, first
			}
		}
		if name != "" {
			return b.readEnd(ctx, c, name, from)
		}
		if start == 0 {
			return nil
		}
	}
}

func (b *bucket) readEnd(ctx context.Context, c *chain, name string, from record.Offset) error {
	info, err := b.client.StatObject(ctx, b.name, name, minio.StatObjectOptions{})
	if err != nil {
		return fmt.Errorf("look at %q: %w", name, err)
	}
	if topic := info.Metadata.Get(metaTopic); topic != "" && topic != c.partition.Topic {
		return connect.Fatal(fmt.Errorf("%q has records of topic %s, and their offsets would meet those of %s: "+
			"route the two to different names, or use format in place of format.class", name, topic, c.partition.Topic))
	}
	if first, _ := c.firstOf(name); c.stem != "" && info.Metadata.Get(metaLast) == "" {
		c.last = first
		if from > first { // Confluent's sink wrote it, and this sink continues at the group's committed offset
			return nil
		}
		return fmt.Errorf("%q is not of this sink, and does not begin before offset %d: "+
			"set the connector's offsets to where the last sink stopped, or set another topics.dir", name, from)
	}
	last, err := strconv.ParseInt(info.Metadata.Get(metaLast), 10, 64)
	if err == nil {
		c.last = record.Offset(last)
		c.newest, err = strconv.ParseInt(info.Metadata.Get(metaNewest), 10, 64)
	}
	if err != nil {
		return fmt.Errorf("%q does not say where it ends: it has been copied without its metadata; try another topics.dir", name)
	}
	_, stored := history.Split(info.Metadata.Get(metaBranch))
	if c.isOtherTopic(info.Metadata.Get(metaTopicID), stored) {
		c.foreign = 0
	} else if shared := c.branch.Shared(stored, c.last+1); shared <= c.last {
		c.foreign = shared
	}
	return nil
}

// isOtherTopic judges an object's metadata. A restored topic has a new id too, but also a new branch, which says what the two share.
func (c *chain) isOtherTopic(id string, stored history.Branch) bool {
	forked := c.branch.ID != "" && c.branch.ID != stored.ID
	return id != "" && c.topicID != "" && id != c.topicID && !forked
}

// put uploads the buffer. A replaced task attempt may still have an upload in flight. That upload has the name that the new
// attempt writes next, so only one of them succeeds.
func (b *bucket) put(ctx context.Context, c *chain, config connect.Config) error {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	options := minio.PutObjectOptions{ContentType: "application/x-ndjson", DisableContentSha256: true, UserMetadata: map[string]string{
		metaLast: strconv.FormatInt(int64(c.last), 10), metaNewest: strconv.FormatInt(c.newest, 10),
	}}
	if c.topicID != "" {
		options.UserMetadata[metaTopicID] = c.topicID
	}
	if c.branch.ID != "" {
		options.UserMetadata[metaBranch] = c.branch.String()
	}
	body, suffix := c.lines, suffixRecords
	switch class := formatClass(config); {
	case class == jsonFormat:
		suffix, options.UserMetadata[metaTopic] = ".json", c.partition.Topic
	case class == bytesFormat:
		suffix, options.ContentType, options.UserMetadata[metaTopic] = ".bin", "application/octet-stream", c.partition.Topic
	case config["format"] == "values":
		suffix, options.ContentType = suffixValues, "text/plain"
	}
	if config["s3.compression.type"] == "gzip" {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write(body) // writing to a buffer never fails
		_ = w.Close()
		body, suffix, options.ContentType = packed.Bytes(), suffix+suffixGzip, "application/gzip"
	}
	if config.Bool("s3.conditional.writes") {
		options.SetMatchETagExcept("*")
	}
	name := c.name(c.first) + suffix
	weak, strong := md5.Sum(body), sha256.Sum256(body) // a bucket with object locks requires the first; the signature covers the second
	_, err := b.client.PutObject(ctx, b.name, name, bytes.NewReader(body), int64(len(body)),
		base64.StdEncoding.EncodeToString(weak[:]), hex.EncodeToString(strong[:]), options)
	switch {
	case code(err) == "PreconditionFailed":
		return fmt.Errorf("%q has been written meanwhile, by an earlier attempt of the task or by another connector: %w", name, err)
	case code(err) == "NotImplemented":
		return fmt.Errorf("write %q: %w: try s3.conditional.writes false", name, err)
	case err != nil:
		return fmt.Errorf("write %q: %w", name, err)
	}
	return nil
}
