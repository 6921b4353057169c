//go:build integration

package s3_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/state/objectstore/s3"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

const twoParts = 18 << 20

func TestMain(m *testing.M) {
	defer servers.StopAll()
	m.Run()
}

// Goal: S3 keeps the contract. Method: SeaweedFS, with multipart uploads and listings of two pages.
func TestContract(t *testing.T) {
	weed := seaweedfs.Shared(t)
	objectstoretest.Contract(t, objectstoretest.Scale{ObjectBytes: twoParts, Objects: 1100}, func(t *testing.T) objectstore.Store {
		return weed.Open(t, weed.NewURL())
	})
}

// Goal: retries hide a bad network. Method: the contract through a proxy that delays all requests and spoils every third.
func TestContractWithFaults(t *testing.T) {
	proxy := seaweedfs.Shared(t).Proxy(t)
	proxy.SetDelay(time.Millisecond)
	proxy.SetFaults(seaweedfs.EveryNth(3, seaweedfs.DropRequest, seaweedfs.SlowDown, seaweedfs.ShortBody, seaweedfs.DropResponse))
	objectstoretest.Contract(t, objectstoretest.Scale{ObjectBytes: 1 << 20, Objects: 10}, func(t *testing.T) objectstore.Store {
		return proxy.Open(t, proxy.NewURL())
	})
	if proxy.Injected() < 20 {
		t.Fatalf("only %d faults", proxy.Injected())
	}
}

// Goal: every step of an upload survives each fault, and a flipped bit is never stored. Method: fail each first attempt.
func TestUploadsWithFaults(t *testing.T) {
	weed := seaweedfs.Shared(t)
	for _, fault := range []seaweedfs.Fault{seaweedfs.DropResponse, seaweedfs.SlowDown, seaweedfs.ShortBody, seaweedfs.CorruptUpload} {
		for _, size := range []int{1000, twoParts} {
			proxy, url, data := weed.Proxy(t), weed.NewURL(), objectstoretest.RandomBytes(size)
			alternate := seaweedfs.EveryNth(2, fault)
			proxy.SetFaults(func(r *http.Request) seaweedfs.Fault {
				if fault == seaweedfs.CorruptUpload && r.Method != http.MethodPut {
					return seaweedfs.NoFault
				}
				return alternate(r)
			})
			check(t, objectstore.PutBytes(t.Context(), proxy.Open(t, url), "key", data))
			got, err := objectstore.GetBytes(t.Context(), weed.Open(t, url), "key", twoParts)
			if err != nil || !bytes.Equal(got, data) || proxy.Injected() == 0 {
				t.Errorf("fault %d, injected %d times: the %d bytes differ: %v", fault, proxy.Injected(), size, err)
			}
		}
	}
}

// Goal: the server verifies the checksum that an undisturbed probe has chosen. SeaweedFS 4.18 ignores the header of CRC-32C. Method: flip
// a bit in the first attempt of each large part.
func TestPartsAreVerified(t *testing.T) {
	weed := seaweedfs.Shared(t)
	proxy, url, data := weed.Proxy(t), weed.NewURL(), objectstoretest.RandomBytes(twoParts)
	var parts atomic.Int32
	proxy.SetFaults(func(r *http.Request) seaweedfs.Fault {
		if r.ContentLength >= 1<<20 && parts.Add(1)%2 == 1 {
			return seaweedfs.CorruptUpload
		}
		return seaweedfs.NoFault
	})
	check(t, objectstore.PutBytes(t.Context(), proxy.Open(t, url), "key", data))
	got, err := objectstore.GetBytes(t.Context(), weed.Open(t, url), "key", twoParts)
	if err != nil || !bytes.Equal(got, data) || parts.Load() != 4 {
		t.Errorf("the bytes differ after %d parts: %v", parts.Load(), err)
	}
}

// Goal: a lasting failure ends, names the object, and is not taken for a loss. Method: the same fault for every attempt.
func TestLastingFaults(t *testing.T) {
	weed := seaweedfs.Shared(t)
	proxy, url := weed.Proxy(t), weed.NewURL()
	check(t, objectstore.PutBytes(t.Context(), weed.Open(t, url), "key", make([]byte, 1000)))
	for fault, want := range map[seaweedfs.Fault]string{
		seaweedfs.DropRequest: "reachable", seaweedfs.SlowDown: "SlowDown",
		seaweedfs.ShortBody: "500 of 1000 bytes", seaweedfs.StallBody: "timeout",
	} {
		config := proxy.Config()
		if config.Attempts = 2; fault == seaweedfs.StallBody {
			config.StallTimeout = 200 * time.Millisecond
		}
		proxy.SetFaults(seaweedfs.EveryNth(1, fault))
		err := open(t, config, url).Get(t.Context(), "key", 0, make([]byte, 1000))
		if says(t, err, url+"/key", want); errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrDamaged) {
			t.Errorf("fault %d is taken for a loss: %v", fault, err)
		}
	}
}

// Goal: a copy within a server moves no data through the node. Method: count the requests.
func TestCopyIsOneRequest(t *testing.T) {
	proxy := seaweedfs.Shared(t).Proxy(t)
	from, to := proxy.Open(t, proxy.NewURL()), proxy.Open(t, proxy.NewURL())
	check(t, objectstore.PutBytes(t.Context(), from, "key", make([]byte, 1<<20)))
	if check(t, to.Copy(t.Context(), "key", from, "key")); proxy.Requests() != 2 {
		t.Fatalf("%d requests for a put and a copy", proxy.Requests())
	}
}

// Goal: a cancelled upload frees its parts. Method: cancel after the first part, and wait for the abort at the proxy.
func TestCancelledUploadIsAborted(t *testing.T) {
	proxy, aborted := seaweedfs.Shared(t).Proxy(t), make(chan struct{}, 10)
	proxy.SetFaults(func(r *http.Request) seaweedfs.Fault {
		if r.Method == http.MethodDelete && r.URL.Query().Has("uploadId") {
			aborted <- struct{}{}
		}
		return seaweedfs.NoFault
	})
	ctx, cancel := context.WithCancel(t.Context())
	says(t, proxy.Open(t, proxy.NewURL()).Put(ctx, "key", func(w io.Writer) error {
		defer cancel()
		_, err := w.Write(make([]byte, twoParts))
		return err
	}), "canceled")
	<-aborted // the probe of checksums
	<-aborted
}

// Goal: each usual mistake gets its hint, and no secret is shown. Method: make them against SeaweedFS.
func TestMistakes(t *testing.T) {
	weed := seaweedfs.Shared(t)
	put := func(endpoint, key, secret string, trust *tls.Config) error {
		config := s3.Config{Endpoint: endpoint, TLS: trust, Credentials: s3.StaticKeys(s3.Keys{AccessKeyID: key, SecretAccessKey: secret})}
		err := objectstore.PutBytes(t.Context(), open(t, config, weed.NewURL()), "key", []byte("value"))
		if err != nil && strings.Contains(err.Error(), secret) {
			t.Errorf("%q has the secret", err)
		}
		return err
	}
	says(t, put(weed.Endpoint, "unknown", seaweedfs.S3SecretKey, nil), "check the access key")
	says(t, put(weed.Endpoint, seaweedfs.S3AccessKey, "mistyped", nil), "its secret")
	says(t, put(weed.Endpoint, seaweedfs.S3ReadOnlyKey, seaweedfs.S3SecretKey, nil), "s3:PutObject")
	says(t, put("https://"+weed.Secured.Address, seaweedfs.S3AccessKey, seaweedfs.S3SecretKey, nil), "s3.ca")
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM([]byte(weed.Secured.CA))
	check(t, put("https://"+weed.Secured.Address, seaweedfs.S3AccessKey, seaweedfs.S3SecretKey, trust))
	var err error
	for _, err = range weed.Open(t, "s3://no-such-bucket").List(t.Context(), "") {
		break
	}
	says(t, err, "create the bucket")
}
