//go:build integration

package encryption

import (
	"encoding/base64"
	"errors"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/tests/harness"
)

const (
	keyOption = "--object-store-key-file"
	python    = "/usr/bin/python3" // which has Debian's python3-cryptography
)

var markers = []string{"marker-of-value", "marker-of-header", "marker-of-schema", "marker-of-password"}

// fill stores all markers. The connector's topic stays empty, so it sends nothing.
func (s *site) fill() {
	s.createTopic()
	s.produce()
	response, err := http.Post("http://"+s.node.HTTP()+"/subjects/s/versions", "application/json",
		strings.NewReader(`{"schema": "{\"type\": \"record\", \"name\": \"r\", \"doc\": \"marker-of-schema\", \"fields\": []}"}`))
	s.ok(err)
	s.ok(response.Body.Close())
	s.run("topic", "create", "empty", "--addr", s.node.GRPC())
	s.pipe("connector.class=http-sink\ntopics=empty\nurl="+s.s3.Endpoint+"\nusername=u\npassword=marker-of-password\n",
		s.build, "connect", "create", "-", "--name", "c", "--http", s.node.HTTP())
	s.awaitTiered()
}

// grep returns the markers that any object has, also in base64, as a manifest has the metadata.
func grep(objects map[string]string) []string {
	all := strings.Join(slices.Collect(maps.Values(objects)), "")
	return slices.DeleteFunc(slices.Clone(markers), func(marker string) bool {
		for shift := range 3 {
			if strings.Contains(all, base64.StdEncoding.EncodeToString([]byte(marker[shift:shift+12]))) {
				return false
			}
		}
		return !strings.Contains(all, marker)
	})
}

// Goal: the bucket shows no marker, and the documented format is the real one. Method: search all objects of a tiered topic and a backup.
// The control is the same search after a program in Python has decrypted them.
func TestBucketShowsNothing(t *testing.T) {
	s := newSite(t)
	if _, err := s.try("", python, "-c", "import cryptography"); err != nil {
		t.Skip("python3-cryptography is not installed")
	}
	s.addKey()
	s.start(t.TempDir(), keyOption, s.keys)
	s.fill()
	s.backUp()
	s.node.Stop()
	objects := s.objects("")
	if found := grep(objects); len(found) > 0 {
		t.Errorf("the bucket shows %q", found)
	}
	for name, stored := range objects {
		if strings.HasSuffix(name, ".enc") {
			objects[name] = s.pipe(stored, python, "testdata/decrypt.py", s.keys)
		}
		if strings.Contains(name, "/topics/") && !strings.HasSuffix(objects[name], "MSSG") {
			t.Errorf("%s decrypts to no segment", name)
		}
	}
	if found := grep(objects); !slices.Equal(found, markers) {
		t.Errorf("the decrypted objects have only %q", found)
	}
}

// Goal: the wrapper is a store on S3, and rejects changed objects. Method: the contract, and changes to an object of three chunks.
func TestWrapper(t *testing.T) {
	s := newSite(t)
	s.addKey()
	o := encrypted.Options{Keys: encrypted.NewKeyFile(s.keys)}
	objectstoretest.Contract(t, objectstoretest.Scale{ObjectBytes: 18 << 20, Objects: 30}, func(t *testing.T) objectstore.Store {
		return o.Wrap(s.s3.Open(t, s.s3.NewURL()))
	})
	for _, name := range []string{"x", "y"} {
		s.ok(objectstore.PutBytes(t.Context(), o.Wrap(s.raw), name, make([]byte, 3<<16)))
	}
	const first, second, third = 52, 52 + 65552, 52 + 2*65552
	x, y := s.objects("x")["x.enc"], s.objects("y")["y.enc"]
	for change, stored := range map[string]string{
		"none": x, "flipped": x[:second] + string([]byte{x[second] ^ 1}) + x[second+1:], "cut at a chunk": x[:third], "cut": x[:len(x)-1],
		"reordered": x[:first] + x[second:third] + x[first:second] + x[third:], "extended": x + x[third:], "spliced": x[:third] + y[third:],
	} {
		s.ok(objectstore.PutBytes(t.Context(), s.raw, "x.enc", []byte(stored)))
		_, err := objectstore.GetBytes(t.Context(), o.Wrap(s.raw), "x", 1<<20)
		if change == "none" && err != nil || change != "none" && !errors.Is(err, objectstore.ErrDamaged) {
			t.Errorf("%s: %v", change, err)
		}
	}
}

func (s *site) restore(options ...string) {
	s.Helper()
	dir := s.TempDir()
	s.run(append([]string{"backup", "restore", s.backups, "--data", dir, "--object-store-url", s.tiered, "--key-file", s.keys}, options...)...)
	s.start(dir, keyOption, s.keys)
}

// expectRefusals runs the commands that read backups, without what they need. They must change nothing.
func (s *site) expectRefusals(reason string, options ...string) {
	s.Helper()
	before := s.objects("b/")
	for _, command := range [][]string{{"ls"}, {"verify"}, {"prune", "--keep", "1"}, {"restore", "--local", "--data", s.TempDir()}} {
		s.refuses(reason, slices.Concat([]string{"backup", command[0], s.backups}, command[1:], options)...)
	}
	if !maps.Equal(before, s.objects("b/")) {
		s.Fatal("the backups have changed")
	}
}

// Goal: kcat prints the same after tiering, a rotation and a restore, and a full backup needs only the new key. Method: rotate while the
// node runs, and drop the old key before the restore.
func TestRotation(t *testing.T) {
	s := newSite(t)
	first := s.addKey()
	s.start(t.TempDir(), keyOption, s.keys)
	s.createTopic()
	s.produce()
	s.awaitTiered()
	oldest := s.backUp()
	second := s.addKey()
	s.refuses("no such key", "secure", "key", s.keys, "--use", "x")
	s.run("secure", "key", s.keys, "--use", second)
	s.produce()
	s.awaitTiered()
	s.expectRecords()
	mixed, full := s.backUp(), s.backUp("--full")
	if oldest.Keys != first || mixed.Keys != min(first, second)+","+max(first, second) || full.Keys != second {
		t.Fatalf("from %s to %s, the backups need %q, %q and %q", first, second, oldest.Keys, mixed.Keys, full.Keys)
	}
	if out := s.run("backup", "ls", s.backups, "--key-file", s.keys); !strings.Contains(out, mixed.Keys) {
		t.Errorf("the list lacks the keys:\n%s", out)
	}
	s.run("backup", "restore", "--topic", "t", "--as", "copy", "--id", mixed.ID, "--http", s.node.HTTP())
	s.node.Stop()
	s.expectRefusals("needs the encryption key")

	text, err := os.ReadFile(s.keys)
	newLine, oldLine, _ := strings.Cut(string(text), "\n")
	s.ok(errors.Join(err, os.WriteFile(s.keys, []byte(oldLine), 0o600)))
	s.run("backup", "verify", s.backups, "--key-file", s.keys, "--id", oldest.ID)
	s.expectRefusals(second, "--key-file", s.keys)
	s.ok(os.WriteFile(s.keys, []byte(newLine), 0o600))
	s.refuses(first, "backup", "verify", s.backups, "--key-file", s.keys, "--id", mixed.ID)
	s.run("backup", "prune", s.backups, "--key-file", s.keys, "--id", oldest.ID)
	s.restore()
	s.expectRecords()
}

// Goal: what 0.3.0 has written stays readable, its plaintext leaves with its backups, and neither 0.3.0 nor a node without the key harms
// or misjudges encrypted objects. Method: upgrade a node, and give it a key.
func TestPlaintextOfARelease(t *testing.T) {
	s, dir := newSite(t), t.TempDir()
	this, earlier := s.build, harness.EarlierBinary(t, "6a023fc3")
	s.addKey()
	s.build = earlier
	s.start(dir)
	s.fill()
	old := s.backUp()

	s.build = this
	s.start(dir, keyOption, s.keys, "--object-store-allow-plaintext")
	s.backUp()
	s.expectRecords()
	s.start(dir)
	s.refuses(keyOption, "backup", "create", "--http", s.node.HTTP())
	s.awaitHealth("node 1 needs a key")
	s.run("backup", "verify", s.backups, "--id", old.ID)
	s.refuses("--allow-plaintext", "backup", "verify", s.backups, "--id", old.ID, "--key-file", s.keys)
	s.expectRefusals("needs the encryption key")

	s.build = earlier
	s.expectRefusals("this build reads up to")
	s.run("backup", "verify", s.backups, "--id", old.ID)

	s.build = this
	s.restore("--id", old.ID, "--allow-plaintext")
	s.expectRecords()
	s.run("backup", "prune", s.backups, "--keep", "1", "--key-file", s.keys, "--allow-plaintext")
	s.run("backup", "verify", s.backups, "--key-file", s.keys)
	if found := grep(s.objects("b/")); len(found) > 0 {
		t.Errorf("the backups still show %q", found)
	}
}

// Goal: uploads wait while a node lacks the key, health names both, and a new file needs no restart. Method: three nodes, of which the
// third has only an older key.
func TestNodeLacksTheKey(t *testing.T) {
	s, c, stale := newSite(t), harness.NewCluster(t), filepath.Join(t.TempDir(), "keys")
	deliver := func() {
		text, err := os.ReadFile(s.keys)
		s.ok(errors.Join(err, os.WriteFile(stale, text, 0o600)))
	}
	s.addKey()
	deliver()
	id := s.addKey()
	s.run("secure", "key", s.keys, "--use", id)
	c.Options = []string{"--object-store-url", s.tiered, "--backup-url", s.backups}
	for i, file := range []string{s.keys, s.keys, stale} {
		c.Through[i] = append([]string{"env", "-i", "HOME=" + t.TempDir(), "MILLSTREAM_OBJECT_STORE_KEY_FILE=" + file}, s.s3.Environ()...)
	}
	c.Found()
	s.node = c.Servers[0]
	s.createTopic()
	s.produce()
	s.awaitHealth("lacks the key " + id)
	deliver()
	s.awaitTiered()
	s.expectRecords()
	s.backUp()
	s.run("backup", "verify", s.backups, "--key-file", s.keys)
}
