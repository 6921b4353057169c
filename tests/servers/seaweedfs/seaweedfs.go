package seaweedfs

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/s3"
	"github.com/millstream-io/millstream/state/objectstore/s3client"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// The bucket and the keys of SeaweedFS. The key S3ReadOnlyKey has the same secret, and may only read and list.
const (
	S3Bucket      = "millstream"
	S3AccessKey   = "test-access-key"
	S3ReadOnlyKey = "test-read-only-key"
	S3SecretKey   = "no-secret-of-anybody"
)

// S3 is the way to SeaweedFS, directly or through a FaultProxy.
type S3 struct {
	Endpoint string // http://127.0.0.1:port
}

// NewURL returns the URL of a new, empty store.
func (S3) NewURL() string { return "s3://" + S3Bucket + "/" + strings.ToLower(rand.Text()) }

// Config returns the endpoint and the keys.
func (s S3) Config() s3.Config {
	return s3.Config{Endpoint: s.Endpoint, Credentials: s3.StaticKeys(s3.Keys{AccessKeyID: S3AccessKey, SecretAccessKey: S3SecretKey})}
}

// Drivers is Config for cluster.Config.ObjectStore.
func (s S3) Drivers() []objectstore.Driver { return []objectstore.Driver{s3.Driver(s.Config())} }

// Environ is Config for the millstream binary.
func (s S3) Environ() []string {
	return []string{"AWS_ENDPOINT_URL_S3=" + s.Endpoint, "AWS_ACCESS_KEY_ID=" + S3AccessKey, "AWS_SECRET_ACCESS_KEY=" + S3SecretKey}
}

// Open opens a store until the test ends.
func (s S3) Open(t testing.TB, url string) objectstore.Store {
	t.Helper()
	store, err := objectstore.Opener{Drivers: s.Drivers()}.Open(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return store
}

// Server is an S3 server with one bucket. It requires signed requests, listens on loopback only, and sends no telemetry.
type Server struct {
	*servers.Server
	S3
	Secured servers.Secured // its user and password are not used
}

// Shared starts it, or returns the one that runs.
func Shared(t testing.TB) *Server {
	t.Helper()
	program := servers.Find(t, "weed")
	return servers.Shared("seaweedfs", func() *Server {
		s := &Server{Server: servers.New(t)}
		s.Endpoint, s.Secured = "http://"+s.Address, s.Secure(t)
		client := s.Client(t)
		// The master lets the first write through, and holds later ones until it has run for 15 seconds.
		writes := 0
		ready := func() bool {
			if s.Listens() && takesWrites(client) {
				writes++
			}
			return writes == 2
		}
		s.Start(t, ready, program, s.arguments(t)...)
		return s
	})
}

func (s *Server) arguments(t testing.TB) []string {
	identities := s.Write(t, "s3.json", fmt.Sprintf(`{"identities": [
		{"name": "admin", "credentials": [{"accessKey": %[1]q, "secretKey": %[3]q}], "actions": ["Admin", "Read", "List", "Write"]},
		{"name": "reader", "credentials": [{"accessKey": %[2]q, "secretKey": %[3]q}], "actions": ["Read", "List"]}]}`,
		S3AccessKey, S3ReadOnlyKey, S3SecretKey))
	s.Write(t, "master.toml", "[master.volume_growth]\ncopy_1 = 1\n")
	_, tlsPort, _ := net.SplitHostPort(s.Secured.Address)
	args := []string{
		"-logtostderr", "server", "-dir=" + s.Dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-volume.max=100", "-volume.minFreeSpace=64MiB", "-filer.localSocket=" + filepath.Join(s.Dir, "filer.sock"),
		"-s3", "-s3.config=" + identities, "-s3.iam=false", "-s3.port=" + s.Port, "-s3.port.iceberg=0",
		"-s3.localSocket=" + filepath.Join(s.Dir, "s3.sock"), "-s3.port.https=" + tlsPort, "-s3.cert.file=server.pem", "-s3.key.file=server.key",
	}
	for _, flag := range []string{
		"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port.grpc",
	} {
		_, port, _ := net.SplitHostPort(harness.FreeAddress(t))
		args = append(args, "-"+flag+"="+port)
		if part, ok := strings.CutSuffix(flag, ".port.grpc"); ok {
			s.Leftovers = append(s.Leftovers, "/tmp/seaweedfs-"+part+"-grpc-"+port+".sock")
		}
	}
	return args
}

// Client returns a plain client until the test ends, for what objectstore.Store does not show.
func (s *Server) Client(t testing.TB) s3client.Client {
	t.Helper()
	client, err := s3client.New(s3client.Options{
		Address: s.Address, Region: "us-east-1", Credentials: credentials.NewStaticV4(S3AccessKey, S3SecretKey, ""),
		Dial: new(net.Dialer).DialContext, StallTimeout: time.Minute,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// takesWrites creates the bucket, and reports whether it has a volume.
func takesWrites(client s3client.Client) bool {
	ctx := context.Background()
	_ = client.MakeBucket(ctx, S3Bucket, minio.MakeBucketOptions{}) // an earlier call may have
	const size = 64 << 10
	_, err := client.PutObject(ctx, S3Bucket, "ready", strings.NewReader(strings.Repeat("r", size)), size, "", "", minio.PutObjectOptions{})
	return err == nil
}
