package rest

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/s3"
	"github.com/millstream-io/millstream/topology/connect"
)

// maxBuckets bounds the clients that a table's metadata can make a task keep.
const maxBuckets = 64

// stores opens the object stores that tables have their files in.
type stores struct {
	s3      objectstore.Driver
	noS3    error // why no bucket can be opened, or nil
	buckets map[string]objectstore.Store

	folder   objectstore.Store // the node's folder for the files of connectors
	noFolder error             // why folder is nil
}

// newStores takes the keys and the server from the task, and the rest from the settings merged with the catalog's configuration.
func newStores(t connect.Task, merged connect.Config) *stores {
	c := t.Config
	config := s3.Config{
		Credentials: s3.StaticKeys(s3.Keys{
			AccessKeyID: trimmed(c, keyAccessKey), SecretAccessKey: trimmed(c, keySecretKey), SessionToken: trimmed(c, keySessionToken),
		}),
		Endpoint: origin(c[keyS3Endpoint]), Region: cmp.Or(trimmed(merged, "client.region"), merged["s3.region"]), Dial: t.Dial,
		Addressing: map[string]string{"true": "path", "false": "virtual"}[strings.ToLower(merged["s3.path-style-access"])],
	}
	if config.Endpoint != "" { // Amazon's servers have certificates of the system's authorities
		config.TLS, _ = c.TLS()
	}
	s := &stores{s3: s3.Driver(config), buckets: map[string]objectstore.Store{}}
	switch theirs := origin(merged["s3.endpoint"]); {
	case c[keyAccessKey] == "":
		s.noS3 = connect.Problemf(keyAccessKey, "is needed, with %s, for a table in S3: neither the node's credentials nor the catalog's "+
			"are used", keySecretKey)[0]
	case config.Endpoint == "" && theirs != "":
		s.noS3 = connect.Problemf(keyS3Endpoint, "is not set, and the catalog names %.200q: set it if the keys are for that server", theirs)[0]
	}
	return s
}

func (s *stores) openFolder(t connect.Task) {
	root, err := t.Files()
	if err == nil {
		defer func() { _ = root.Close() }()
		s.folder, err = objectstore.Opener{}.Open(root.Name())
	}
	s.noFolder = err
}

// Locate decodes no %XX: in Iceberg, a location is a plain string.
func (s *stores) Locate(location string) (store objectstore.Store, key string, err error) {
	switch scheme, rest, _ := strings.Cut(location, ":"); {
	case (scheme == "s3" || scheme == "s3a" || scheme == "s3n") && strings.HasPrefix(rest, "//"):
		var bucket string
		bucket, key, _ = strings.Cut(rest[2:], "/")
		store, err = s.bucket(bucket)
	case scheme == "file":
		store, key, err = s.inFolder(rest)
	default:
		return nil, "", fmt.Errorf("the table has files at %.20q, and only s3: and file: can be written: choose a warehouse in S3", scheme+":")
	}
	if err == nil && key != "" {
		err = objectstore.CheckKey(strings.TrimSuffix(key, "/"))
	}
	if err != nil {
		return nil, "", fmt.Errorf("locate a table's file: %w", err)
	}
	return store, key, nil
}

func (s *stores) bucket(name string) (objectstore.Store, error) {
	switch store, ok := s.buckets[name]; {
	case ok:
		return store, nil
	case s.noS3 != nil:
		return nil, s.noS3
	case strings.ContainsAny(name, "?#@%"):
		return nil, errors.New("its URL has more than the name of a bucket: correct the table's location in the catalog")
	case len(s.buckets) == maxBuckets:
		return nil, fmt.Errorf("the tables have files in more than %d buckets: divide them among several connectors", maxBuckets)
	}
	store, err := objectstore.Opener{Drivers: []objectstore.Driver{s.s3}}.Open("s3://" + name)
	if err == nil {
		s.buckets[name] = store
	}
	return store, err
}

// inFolder takes what follows "file:", which is /PATH or ///PATH. The store follows no symbolic link out of its folder.
func (s *stores) inFolder(path string) (objectstore.Store, string, error) {
	if s.folder == nil {
		return nil, "", s.noFolder
	}
	folder := strings.TrimSuffix(strings.TrimPrefix(s.folder.URL(""), "file://"), "/")
	key, inside := strings.CutPrefix(strings.TrimPrefix(path, "//"), folder+"/")
	if !inside {
		return nil, "", fmt.Errorf("%.200q is outside the folder that the node's setting connect.files names: keep the warehouse in that "+
			"folder, or in S3", path)
	}
	return s.folder, key, nil
}

func (s *stores) close() (err error) {
	for _, store := range s.buckets {
		err = errors.Join(err, store.Close())
	}
	if s.folder != nil {
		err = errors.Join(err, s.folder.Close())
	}
	return err
}
