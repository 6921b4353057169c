package api

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// objectInfo is the message in which NATS clients describe an object. Its chunks have a subject of their own, which NUID names.
type objectInfo struct {
	Description string `json:"description"`
	NUID        string `json:"nuid"`
	Size        int64  `json:"size"`
	Chunks      int    `json:"chunks"`
	Digest      string `json:"digest"`
	Deleted     bool   `json:"deleted"`
	Options     struct {
		Link *objectLink `json:"link"`
	} `json:"options"`
}

// objectLink refers to another object, or without a name to a whole bucket.
type objectLink struct {
	Bucket string `json:"bucket"`
	Name   string `json:"name"`
}

type shownObject struct {
	Name        string      `json:"name"`
	Description string      `json:"description"`
	Bytes       int64       `json:"bytes"`
	Digest      string      `json:"digest"`
	TimestampMs int64       `json:"timestamp_ms"`
	Deleted     bool        `json:"deleted"`
	Link        *objectLink `json:"link,omitempty"`
	Error       string      `json:"error,omitempty"`
}

func objectInfoPrefix(bucket string) string { return "$O." + bucket + ".M." }

func objectName(encoded string) string {
	name, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(encoded, "="))
	if err != nil {
		return encoded
	}
	return string(name)
}

func parseObjectInfo(r *record.Record) (info objectInfo, _ error) {
	err := json.Unmarshal(r.Value, &info)
	if link := info.Options.Link; err != nil || info.Size < 0 || link != nil && len(link.Bucket)+len(link.Name) > nats.MaxLineBytes {
		return objectInfo{Size: -1}, fault.New(fault.InvalidRecord, "message %d does not describe an object", r.Offset+1)
	}
	return info, nil
}

func (c call) listObjects() error {
	s, err := c.openBucket(objectBucket, router.Fetch)
	if err != nil {
		return err
	}
	page, err := s.subjects(objectInfoPrefix(c.PathValue("bucket")), objectName)
	if err != nil {
		return err
	}
	objects, err := describeNewest(s, page.subjects, func(n storedSubject, r *record.Record) shownObject {
		info, err := parseObjectInfo(r)
		o := shownObject{
			Name: n.Name, Description: fmt.Sprintf("%.1000s", info.Description), Bytes: info.Size, Digest: fmt.Sprintf("%.100s", info.Digest),
			TimestampMs: r.TimestampMs, Deleted: info.Deleted, Link: info.Options.Link,
		}
		if err != nil {
			o.Error = err.Error()
		}
		return o
	})
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, page.response("objects", objects))
}

// findObject describes an object that has content.
func (s natsStream) findObject(bucket, name string) (objectInfo, error) {
	if name == "" {
		return objectInfo{}, invalid("the parameter name is missing")
	}
	subject := objectInfoPrefix(bucket) + base64.URLEncoding.EncodeToString([]byte(name))
	found, err := s.find(stream.Find{By: stream.FindLast, Filters: []string{subject}})
	info := objectInfo{Deleted: true}
	if len(found.Records) > 0 {
		info, err = parseObjectInfo(&found.Records[0])
	}
	switch link := info.Options.Link; {
	case err != nil:
	case info.Deleted:
		err = fault.New(fault.RecordNotFound, "bucket %q has no object %.200q", bucket, name)
	case link != nil:
		err = invalid("%.200q is a link", name).WithHint("download %.200q from bucket %.200q", link.Name, link.Bucket)
	}
	return info, err
}

// downloadObject sends each chunk once the next is read, and the last only if size and digest match. So a damaged or replaced object
// fails the download, and never looks complete.
func (c call) downloadObject() error {
	bucket, name := c.PathValue("bucket"), c.query.Get("name")
	s, err := c.openBucket(objectBucket, router.Fetch)
	if err != nil {
		return err
	}
	info, err := s.findObject(bucket, name)
	if err != nil {
		return err
	}
	out, err := c.Download(name, info.Size)
	if err != nil {
		return err
	}
	damaged := fault.New(fault.InvalidRecord, "the chunks of object %.200q do not match its description", name)
	var held []byte
	hash, left := sha256.New(), info.Size
	chunks := stream.Find{By: stream.FindNext, Filters: []string{"$O." + bucket + ".C." + info.NUID}, Limit: info.Chunks}
	err = s.findAll(chunks, func(r *record.Record) error {
		if left <= 0 {
			return damaged
		}
		previous := held
		held, left = r.Value, left-int64(len(r.Value))
		hash.Write(held)
		return out.Send(previous)
	})
	switch {
	case err != nil:
		return err
	case left != 0 || strings.TrimRight(info.Digest, "=") != "SHA-256="+base64.RawURLEncoding.EncodeToString(hash.Sum(nil)):
		return damaged
	}
	return out.Send(held)
}
