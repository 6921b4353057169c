package objectstore

import (
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// Driver opens the stores of one URL scheme. Open sends no request, so a node starts while its store is unreachable.
type Driver struct {
	Scheme string
	Open   func(location *url.URL, observer Observer) (Store, error)
}

// Request is one finished request to a store. Each retry, part of an upload and page of a listing is a request of its own.
type Request struct {
	Operation string // put, get, stat, list, delete or copy
	Bytes     int64  // of object data that was transferred
	Took      time.Duration
	Err       error
}

// Observer is called after every request, concurrently. It must not block.
type Observer func(Request)

// Report calls the observer, unless it is nil, for a request that ends now.
func (o Observer) Report(operation string, began time.Time, bytes int64, err error) {
	if o == nil {
		return
	}
	if err != nil {
		bytes = 0
	}
	o(Request{Operation: operation, Bytes: bytes, Took: time.Since(began), Err: err})
}

// Opener opens stores by URL. The zero value opens folders only.
type Opener struct {
	Drivers  []Driver
	Observer Observer
	Wrap     func(Store) Store // is applied to every store, for encryption; may be nil
}

// Open returns the store at a location: a path, file:///path, or a URL with the scheme of a driver. It neither sends a request nor
// creates anything. The caller closes the store. Error: fault.InvalidConfig, which never repeats a secret of the location.
func (o Opener) Open(location string) (Store, error) {
	store, err := o.open(location)
	if err != nil || o.Wrap == nil {
		return store, err
	}
	return o.Wrap(store), nil
}

func (o Opener) open(location string) (Store, error) {
	const forms = "use s3://BUCKET/PREFIX, file:///PATH or a path"
	if !strings.Contains(location, "://") {
		if location == "" || strings.HasPrefix(location, "s3:") || strings.HasPrefix(location, "file:") {
			return nil, fault.New(fault.InvalidConfig, "the object store's URL is incomplete").WithHint(forms)
		}
		return openFolder(location, o.Observer)
	}
	u, err := url.Parse(location)
	switch {
	case err != nil || u.Fragment != "":
		return nil, fault.New(fault.InvalidConfig, "the object store's URL is malformed").WithHint(forms)
	case u.User != nil:
		return nil, fault.New(fault.InvalidConfig, "the object store's URL contains credentials").
			WithHint("give them in the node's settings or its environment")
	case u.Scheme == "file":
		if u.Host != "" || u.Path == "" || u.RawQuery != "" {
			return nil, fault.New(fault.InvalidConfig, "a file URL has an absolute path, and neither a host nor a query").WithHint(forms)
		}
		if filepath.VolumeName(u.Path[1:]) != "" { // file:///C:/path
			u.Path = u.Path[1:]
		}
		return openFolder(filepath.FromSlash(u.Path), o.Observer)
	}
	for _, driver := range o.Drivers {
		if driver.Scheme == u.Scheme {
			return driver.Open(u, o.Observer)
		}
	}
	if u.Scheme == "s3" {
		return nil, fault.New(fault.InvalidConfig, "this program has no driver for s3://").
			WithHint("add the Driver of package state/objectstore/s3 to cluster.Config.ObjectStore.Drivers")
	}
	return nil, fault.New(fault.InvalidConfig, "unknown object store scheme %.20q", u.Scheme).WithHint(forms)
}
