package rest

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

func newTask(t *testing.T, c connect.Config) connect.Task {
	t.Helper()
	return connecttest.Task(t, connect.Plugin{Name: "test", Keys: Keys(), Validate: Validate}, c)
}

// Goal: a wrong setting is named, and no secret is shown. Method: one fault at a time.
func TestValidate(t *testing.T) {
	const uri = "http://127.0.0.1:1"
	if problems := Validate(connect.Config{"topics": "a", keyToken: ""}); problems != nil {
		t.Errorf("the built-in catalog: %v", problems)
	}
	for _, c := range []struct {
		blamed string
		config connect.Config
	}{
		{keyToken, connect.Config{keyToken: "hush"}},
		{keyHeader + "A", connect.Config{keyHeader + "A": "hush"}},
		{"tls.ca", connect.Config{"tls.ca": "hush"}},
		{"tls.ca", connect.Config{keyURI: uri, "tls.ca": "hush"}},
		{keyURI, connect.Config{keyURI: "thrift://hush"}},
		{keyURI, connect.Config{keyURI: "http://ann:hush@127.0.0.1"}},
		{keyURI, connect.Config{keyURI: uri + "?hush"}},
		{keyToken, connect.Config{keyURI: uri, keyToken: "Bearer hush"}},
		{keyToken, connect.Config{keyURI: uri, keyToken: "hush", keyCredential: "a:hush"}},
		{keyCredential, connect.Config{keyURI: uri, keyCredential: "hush:"}},
		{keyScope, connect.Config{keyURI: uri, keyScope: "all"}},
		{keyHeader + "A", connect.Config{keyURI: uri, keyHeader + "A": "hush\nB: b"}},
		{keyHeader + "authorization", connect.Config{keyURI: uri, keyToken: "hush", keyHeader + "authorization": "hush"}},
		{keyHeader + "X-Idempotency-Key", connect.Config{keyURI: uri, keyHeader + "X-Idempotency-Key": "hush"}},
		{keySecretKey, connect.Config{keyURI: uri, keyAccessKey: "a"}},
		{keyAccessKey, connect.Config{keyURI: uri, keyS3Endpoint: uri}},
		{keyS3Endpoint, connect.Config{keyURI: uri, keyS3Endpoint: uri + "/bucket", keyAccessKey: "a", keySecretKey: "hush"}},
	} {
		if problems := Validate(c.config); len(problems) != 1 || problems[0].Key != c.blamed || strings.Contains(problems[0].Message, "hush") {
			t.Errorf("%v: %v", c.config, problems)
		}
	}
}

// Goal: a catalog leads only to buckets, and to files in the folder of connectors. Method: URLs of each form; paths and a link that
// lead to another temporary folder.
func TestLocate(t *testing.T) {
	const uri = "http://127.0.0.1:1"
	task, outside := newTask(t, connect.Config{keyURI: uri, keyS3Endpoint: uri, keyAccessKey: "a", keySecretKey: "b"}), t.TempDir()
	s := newStores(task, nil)
	s.openFolder(task)
	defer func() { _ = s.close() }()
	dir := strings.TrimPrefix(s.folder.URL(""), "file://")
	for location, want := range map[string]string{
		"s3://bucket/a/b%20c": "s3://bucket/a/b%20c", "s3a://bucket/a": "s3://bucket/a", "s3n://other/a": "s3://other/a",
		"file:" + dir + "/a": "file://" + dir + "/a", "file://" + dir + "/a/b": "file://" + dir + "/a/b",
		"file://" + outside + "/a": "", "file://" + dir + "/../a": "", "file://" + dir + "2/a": "", "file://host" + dir + "/a": "",
		"s3://bucket?region=b/a": "", "s3://bucket:1/a": "", "s3://bucket/../a": "", "s3:bucket": "", "gs://bucket/a": "", "": "",
	} {
		if store, key, err := s.Locate(location); (err != nil) != (want == "") || err == nil && store.URL(key) != want {
			t.Errorf("%s: %v, %q, %v", location, store, key, err)
		}
	}
	if err := os.Symlink(outside, filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}
	store, key, err := s.Locate("file:" + dir + "/link/a")
	if err != nil || store.Put(t.Context(), key, func(io.Writer) error { return nil }) == nil {
		t.Errorf("a write follows a link out of the folder, or %v", err)
	}
	for blamed, c := range map[string]connect.Config{
		keyAccessKey: {keyURI: uri}, keyS3Endpoint: {keyURI: uri, keyAccessKey: "a", keySecretKey: "b"},
	} {
		_, _, err := newStores(newTask(t, c), connect.Config{"s3.endpoint": uri}).Locate("s3://bucket/a")
		if err == nil || !strings.Contains(err.Error(), blamed+":") {
			t.Errorf("without %s: %v", blamed, err)
		}
	}
}
