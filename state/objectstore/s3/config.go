package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/s3client"
)

// Config describes the connection to an S3 server.
type Config struct {
	// Credentials sign the requests. They are required.
	Credentials Credentials

	// Endpoint is the server, such as https://minio.example.com:9000. Empty means Amazon S3 in the region.
	Endpoint string

	// Region is that of the buckets, unless a URL ends in ?region=NAME. Empty means us-east-1.
	Region string

	// Addressing is "path" for the bucket in the path, or "virtual" for the bucket in the host name. Empty and "auto" mean virtual
	// for the cloud providers that prefer it, and path for other servers.
	Addressing string

	// TLS is for an https endpoint. Nil trusts the system's authorities.
	TLS *tls.Config

	// Proxy chooses an HTTP proxy, as in http.Transport. Nil means none.
	Proxy func(*http.Request) (*url.URL, error)

	// Dial opens every connection. Nil means net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	// StallTimeout fails an attempt after that long without traffic. Zero means 20 seconds.
	StallTimeout time.Duration

	// Attempts is how often a request is sent before its error is returned. Zero means 6.
	Attempts int
}

const (
	defaultRegion  = "us-east-1"
	maxPrefixBytes = 255
)

var (
	regionName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)
	lookups    = map[string]minio.BucketLookupType{
		"": minio.BucketLookupAuto, "auto": minio.BucketLookupAuto, "path": minio.BucketLookupPath, "virtual": minio.BucketLookupDNS,
	}
)

// Driver opens URLs of the form s3://BUCKET/PREFIX. The bucket must exist.
func Driver(c Config) objectstore.Driver { return objectstore.Driver{Scheme: "s3", Open: c.open} }

// AWSEndpoint returns the URL of one of Amazon's services, such as s3 or sts, in a region.
func AWSEndpoint(service, region string) string {
	endpoint := "https://" + service + "." + cmp.Or(region, defaultRegion) + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		endpoint += ".cn"
	}
	return endpoint
}

func (c Config) open(location *url.URL, observer objectstore.Observer) (objectstore.Store, error) {
	s := &store{bucket: location.Host, observer: observer, attempts: cmp.Or(c.Attempts, 6)}
	if err := s3utils.CheckValidBucketName(s.bucket); err != nil || location.Port() != "" {
		return nil, fault.New(fault.InvalidConfig, "%.70q is not the name of a bucket", s.bucket).
			WithHint("use s3://BUCKET/PREFIX; the server is the setting s3.endpoint")
	}
	if prefix := strings.Trim(location.Path, "/"); prefix != "" {
		if objectstore.CheckKey(prefix) != nil || len(prefix) > maxPrefixBytes {
			return nil, fault.New(fault.InvalidConfig, "invalid prefix %.100q", prefix).
				WithHint("use up to %d bytes of printable text, and no part that is empty, . or ..", maxPrefixBytes)
		}
		s.prefix = prefix + "/"
	}
	query, err := url.ParseQuery(location.RawQuery)
	c.Region = cmp.Or(query.Get("region"), c.Region, defaultRegion)
	if query.Del("region"); err != nil || len(query) > 0 {
		return nil, fault.New(fault.InvalidConfig, "the URL of %s has an unknown parameter", s.URL("")).
			WithHint("the endpoint and the credentials are settings of the node")
	}
	options, err := c.clientOptions()
	if err != nil {
		return nil, err
	}
	s.credentials, s.endpoint, s.region = options.Credentials, strings.TrimSuffix(c.Endpoint, "/"), c.Region
	prefersVirtual := s3utils.IsVirtualHostSupported(url.URL{Scheme: "https", Host: options.Address}, s.bucket)
	s.pathStyle = options.Lookup == minio.BucketLookupPath || options.Lookup == minio.BucketLookupAuto && !prefersVirtual
	if s.client, err = s3client.New(options); err != nil {
		return nil, fault.New(fault.InvalidConfig, "invalid S3 endpoint: %w", err)
	}
	return s, nil
}

func (c Config) clientOptions() (o s3client.Options, err error) {
	lookup, knownAddressing := lookups[c.Addressing]
	endpoint, err := url.Parse(cmp.Or(c.Endpoint, AWSEndpoint("s3", c.Region)))
	switch {
	case !regionName.MatchString(c.Region):
		return o, fault.New(fault.InvalidConfig, "%.70q is not the name of a region", c.Region).WithHint("use one such as eu-central-1")
	case err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.Host == "" || endpoint.User != nil ||
		endpoint.RequestURI() != "/":
		return o, fault.New(fault.InvalidConfig, "invalid S3 endpoint").
			WithHint("use https://HOST[:PORT] or http://HOST[:PORT], without credentials or a path")
	case !knownAddressing:
		return o, fault.New(fault.InvalidConfig, "the S3 addressing %.20q is none of auto, path and virtual", c.Addressing)
	case c.StallTimeout < 0 || c.Attempts < 0:
		return o, fault.New(fault.InvalidConfig, "the S3 stall timeout or the number of attempts is negative")
	case c.Credentials == nil:
		return o, fault.New(fault.InvalidConfig, "there are no credentials for S3").WithHint("set s3.Config.Credentials")
	}
	timeout := cmp.Or(c.StallTimeout, 20*time.Second)
	o = s3client.Options{
		Address: endpoint.Host, Region: c.Region, Lookup: lookup, Credentials: credentials.New(&keyCache{source: c.Credentials}),
		Dial: (&net.Dialer{Timeout: timeout}).DialContext, Proxy: c.Proxy, StallTimeout: timeout,
	}
	if c.Dial != nil {
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			return c.Dial(ctx, network, address)
		}
	}
	if endpoint.Scheme == "https" {
		o.TLS = cmp.Or(c.TLS.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
	}
	return o, nil
}
