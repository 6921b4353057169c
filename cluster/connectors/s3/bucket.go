package s3

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/state/objectstore/s3client"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	maxNameBytes = 1024
	callLimit    = 15 * time.Minute // of a whole listing or upload; a stalled connection fails sooner
)

func keys(own ...connect.Key) []connect.Key {
	return slices.Concat([]connect.Key{
		{Name: "store.url", Required: true, Doc: "the object store, such as https://s3.eu-central-1.amazonaws.com"},
		{Name: "s3.bucket.name", Required: true, Doc: "the bucket, which must exist"},
		{Name: "s3.region", Default: "us-east-1", Doc: "the region of the bucket"},
		{Name: "topics.dir", Default: "topics", Doc: "the folder in the bucket; / for all of it"},
	}, own, []connect.Key{
		{Name: "aws.access.key.id", Doc: "the access key; anonymous if not set"},
		{Name: "aws.secret.access.key", Type: connect.Secret, Doc: "the secret of that key"},
		{Name: "aws.session.token", Type: connect.Secret, Doc: "the token of a temporary key"},
	}, connect.TLSKeys())
}

func server(c connect.Config) (messages.Server, []connect.Problem) {
	return messages.ParseServer(c, "store.url", c["store.url"],
		messages.Scheme{Name: "https", Port: "443", TLS: true}, messages.Scheme{Name: "http", Port: "80"})
}

// folder returns "" or a prefix that ends in a slash.
func folder(c connect.Config) string {
	return strings.TrimPrefix(strings.Trim(c["topics.dir"], "/")+"/", "/")
}

func validateBucket(c connect.Config) []connect.Problem {
	_, problems := server(c)
	add := func(key, message string) { problems = append(problems, connect.Problem{Key: key, Message: message}) }
	if err := s3utils.CheckValidBucketName(c["s3.bucket.name"]); err != nil {
		add("s3.bucket.name", err.Error())
	}
	dir := "/" + folder(c)
	if len(dir) > 256 || messages.Escape(dir, "") != dir || path.Clean(dir+"x") != dir+"x" {
		add("topics.dir", "takes up to 250 bytes of printable text, with no part that is empty, . or ..")
	}
	if (c["aws.access.key.id"] == "") != (c["aws.secret.access.key"] == "") {
		add("aws.secret.access.key", "is needed together with aws.access.key.id")
	}
	for _, key := range []string{"s3.region", "aws.access.key.id", "aws.session.token"} {
		if messages.Escape(c[key], " ") != c[key] {
			add(key, "has a space or a line's end in it")
		}
	}
	return problems
}

// bucket is a client for one bucket. The zero value can be closed.
type bucket struct {
	client s3client.Client
	name   string
}

// open sends nothing.
func (b *bucket) open(t connect.Task) error {
	c := t.Config
	s, problems := server(c)
	if problems != nil {
		return connect.Fatal(problems[0])
	}
	if s.TLS != nil {
		s.TLS.ServerName = "" // the bucket may be a part of the host's name
	}
	client, err := s3client.New(s3client.Options{
		Address: s.Address, TLS: s.TLS, Region: c["s3.region"], StallTimeout: 2 * messages.Timeout,
		Credentials: credentials.NewStaticV4(c["aws.access.key.id"], c["aws.secret.access.key"], c["aws.session.token"]),
		Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
			return messages.Server{Address: address}.Dial(ctx, t)
		},
	})
	if err != nil {
		return connect.Fatal(connect.Problem{Key: "store.url", Message: err.Error()})
	}
	b.client, b.name = client, c["s3.bucket.name"]
	return nil
}

// Close ends the connections.
func (b *bucket) Close() error { return b.client.Close() }

// list yields the objects in order of their names. If the listing is incomplete, it ends with an error.
func (b *bucket) list(ctx context.Context, options minio.ListObjectsOptions) iter.Seq2[minio.ObjectInfo, error] {
	return func(yield func(minio.ObjectInfo, error) bool) {
		ctx, cancel := context.WithTimeout(ctx, callLimit)
		defer cancel()
		var err error
		for object := range b.client.ListObjectsIter(ctx, b.name, options) {
			if err = object.Err; err != nil {
				break
			}
			if !yield(object, nil) {
				return
			}
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			yield(minio.ObjectInfo{}, fmt.Errorf("list %q in bucket %s: %w", options.Prefix, b.name, err))
		}
	}
}

func code(err error) string { return s3client.Response(err).Code }

func check(ctx context.Context, t connect.Task) []connect.Problem {
	var b bucket
	defer func() { _ = b.Close() }()
	err := b.open(t)
	if err == nil {
		for _, err = range b.list(ctx, minio.ListObjectsOptions{Prefix: folder(t.Config), Recursive: true, MaxKeys: 1}) {
			break
		}
	}
	if err == nil {
		return nil
	}
	key := map[string]string{
		"NoSuchBucket": "s3.bucket.name", "AccessDenied": "aws.access.key.id", "InvalidAccessKeyId": "aws.access.key.id",
		"SignatureDoesNotMatch": "aws.secret.access.key", "ExpiredToken": "aws.session.token", "InvalidToken": "aws.session.token",
		"AuthorizationHeaderMalformed": "s3.region", "PermanentRedirect": "s3.region",
	}[code(err)]
	return []connect.Problem{{Key: cmp.Or(key, "store.url"), Message: err.Error()}}
}
