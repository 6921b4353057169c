//go:build integration

package connect

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/tests/harness"
)

// setback takes a node back in time. save is called at the moment to go back to, and returns what goes there.
type setback struct {
	name string
	save func(w *world, topic string) (goBack func())
}

var (
	restoreData = setback{"restore", func(w *world, _ string) func() {
		url := w.backUp()
		return func() {
			w.node.Stop()
			w.binary = harness.Binary(w.t)
			succeed(w.t, os.RemoveAll(w.data()))
			w.command("backup", "restore", url, "--data", w.data())
			w.start()
		}
	}}
	restoreTopic = setback{"topic", func(w *world, topic string) func() {
		url := w.backUp()
		return func() {
			_, err := w.admin.DeleteTopic(w.t.Context(), topic)
			succeed(w.t, err)
			w.command("backup", "restore", url, "--topic", topic, "--groups", "--http", w.http)
		}
	}}
	// The survivor has lagged in everything.
	recoverCluster = setback{"recover", func(w *world, _ string) func() {
		putBack := w.copyOf(w.data())
		return func() {
			putBack()
			w.loseMajority()
			w.command("recover", "--data", w.data(), "--execute")
			w.start()
		}
	}}
	olderCopy = setback{"older-copy", func(w *world, _ string) func() {
		putBack := w.copyOf(w.data())
		return func() {
			putBack()
			w.command("recover", "--older-copy", "--data", w.data(), "--execute")
			w.start()
		}
	}}
	// Only records are lost: the offsets are in compacted topics, which have other files.
	acceptLoss = setback{"accept-loss", func(w *world, _ string) func() {
		buckets, _ := filepath.Glob(filepath.Join(w.data(), "log", "long", "0*"))
		putBack := w.copyOf(buckets[len(buckets)-1])
		return func() {
			putBack()
			w.words = append(w.words, "--storage-accept-loss")
			w.start()
			w.words = w.words[:len(w.words)-1]
		}
	}}
)

func newBackedUpWorld(t *testing.T, binary string) *world {
	return newWorldOf(t, binary, "--backup-url", "file://"+t.TempDir(), "--link-listen", harness.FreeAddress(t))
}

func (w *world) option(name string) string { return w.words[slices.Index(w.words, name)+1] }

func (w *world) data() string { return w.option("--data") }

func (w *world) backUp() (url string) {
	w.command("backup", "create", "--http", w.http)
	return w.option("--backup-url")
}

// copyOf copies a folder of the stopped node. putBack leaves the node stopped.
func (w *world) copyOf(dir string) (putBack func()) {
	saved := filepath.Join(w.t.TempDir(), "saved")
	w.node.Stop()
	succeed(w.t, os.CopyFS(saved, os.DirFS(dir)))
	w.start()
	return func() {
		w.node.Stop()
		succeed(w.t, os.Rename(dir, filepath.Join(w.t.TempDir(), "replaced"))) // so that the copy cannot reuse its inodes
		succeed(w.t, os.CopyFS(dir, os.DirFS(saved)))
	}
}

// loseMajority grows the stopped node to a cluster of three, and kills them.
func (w *world) loseMajority() {
	w.start()
	defer w.node.Kill()
	for range 2 {
		other := harness.StartServer(w.t, w.t.TempDir(), "--link-listen", harness.FreeAddress(w.t), "--join", w.option("--link-listen"))
		defer other.Kill()
	}
	await(w.t, func() bool {
		topics, err := w.admin.ListTopicsWithInternal(w.t.Context())
		grown := err == nil
		topics.EachPartition(func(p kadm.PartitionDetail) { grown = grown && len(p.ISR) == 3 })
		_ = exec.Command(w.binary, "cluster", "losses", "--acknowledge", "all", "--addr", w.node.GRPC()).Run() // the copy
		return grown && exec.Command(w.binary, "cluster", "health", "--addr", w.node.GRPC()).Run() == nil
	}, "three replicas of everything")
}

func (w *world) command(words ...string) []byte {
	w.t.Helper()
	var complaints strings.Builder
	cmd := exec.Command(w.binary, words...)
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		w.t.Fatalf("%v: %v\n%s%s", words, err, out, &complaints)
	}
	return out
}

func (w *world) connect(words ...string) []byte {
	w.t.Helper()
	return w.command(slices.Concat([]string{"connect"}, words, []string{"--http", w.http})...)
}

// awaitSaying returns the warnings and errors of a connector once they have a text.
func (w *world) awaitSaying(name, text string) string {
	w.t.Helper()
	var said lazy
	await(w.t, func() bool {
		said.text = strings.Join(w.trouble(settings{"name": name}), "\n")
		return strings.Contains(said.text, text)
	}, "%s to say %q: %v", name, text, &said)
	return said.text
}
