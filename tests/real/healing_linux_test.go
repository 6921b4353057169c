//go:build integration

package real

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// corrupt changes one byte of a value, wherever a node has stored it.
func (o *operated) corrupt(n *node, value []byte) {
	o.t.Helper()
	paths := logFilesWith(n, value)
	if len(paths) == 0 {
		o.t.Fatalf("no file of %s has %q", n.dir, value)
	}
	for path, at := range paths {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err == nil {
			_, err = f.WriteAt([]byte{'#'}, int64(at))
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			o.t.Fatal(err)
		}
	}
}

// logFilesWith finds the first place of a value in each file of a node's logs.
func logFilesWith(n *node, value []byte) map[string]int {
	found := map[string]int{}
	_ = filepath.WalkDir(filepath.Join(n.dir, "log"), func(path string, _ os.DirEntry, _ error) error { // files come and go
		if filepath.Base(path) != "BALLAST" {
			if content, _ := os.ReadFile(path); bytes.Contains(content, value) {
				found[path] = bytes.Index(content, value)
			}
		}
		return nil
	})
	return found
}

// archive makes a topic of one partition, with a batch for each value.
func (o *operated) archive(name string) (values [][]byte) {
	o.t.Helper()
	o.run("topic create %s --partitions 1", name)
	c := connect(o.t, o.brokers(), kgo.DefaultProduceTopic(name), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	defer c.Close()
	for range 40 {
		value := []byte(rand.Text() + strings.Repeat(".", 200_000)) // together more than a replica keeps in memory
		if err := c.ProduceSync(o.t.Context(), kgo.SliceRecord(value)).FirstErr(); err != nil {
			o.t.Fatal(err)
		}
		values = append(values, value[:26])
	}
	o.awaitHealth(0, "")
	return values
}

// mustRead reads a topic from its start, without any error.
func (o *operated) mustRead(name string, values [][]byte) {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), limit)
	defer cancel()
	c := connect(o.t, o.brokers(), kgo.ConsumeTopics(name))
	defer c.Close()
	for read := 0; read < len(values); {
		f := c.PollFetches(ctx)
		if err := f.Err(); err != nil {
			health, _ := o.try("cluster", "health")
			o.t.Fatalf("after %d records of %s: %v\n%s", read, name, err, health)
		}
		for _, r := range f.Records() {
			read++
			if !bytes.HasPrefix(r.Value, values[read-1]) {
				o.t.Fatalf("record %d of %s is not the one that was written", r.Offset, name)
			}
		}
	}
}

// leaderOf returns the node that leads partition 0 of a topic.
func (o *operated) leaderOf(name string) (leader *node) {
	o.t.Helper()
	c := connect(o.t, o.brokers(), o.opts...)
	defer c.Close()
	var id int32
	o.await("a leader", func() (string, bool) {
		topics, err := kadm.NewClient(c).ListTopics(o.t.Context(), name)
		id = topics[name].Partitions[0].Leader
		return fmt.Sprint(err), id > 0
	})
	return o.node(int(id))
}

// awaitWhole waits until a node has stored a value again, and health is green.
func (o *operated) awaitWhole(n *node, value []byte) {
	o.t.Helper()
	o.await("a whole copy", func() (string, bool) {
		<-time.After(time.Second)
		return n.dir, len(logFilesWith(n, value)) > 0
	})
	o.awaitHealth(0, "")
}

// Goal: a wrong byte on one node or two costs no reader an error, and the replicas are repaired; on all three nothing is deleted.
// Method: bytes of old and of the newest records are changed in the files of nodes that run, for a reader and for the scrubber
// to find, and of nodes that are stopped.
func TestOperatorSeesDamageHeal(t *testing.T) {
	o := newOperated(t, 3)
	for _, n := range o.nodes {
		n.options = []string{"--storage-tail-cache-bytes", "33554432"} // so that readers come to the disk
	}
	o.start(o.nodes...)
	o.open()
	values := o.archive("running")
	leader := o.leaderOf("running")
	o.corrupt(leader, values[3])
	o.mustRead("running", values)
	o.awaitWhole(leader, values[3])
	o.checkReserve()

	scrubs := o.nodes[(slices.Index(o.nodes, o.leaderOf("running"))+1)%3]
	o.stop(scrubs)
	scrubs.options = []string{"--storage-scrub-interval", "2s"}
	o.start(scrubs)
	o.corrupt(scrubs, values[5]) // never read
	o.awaitWhole(scrubs, values[5])
	scrubs.options = nil

	values = o.archive("stopped")
	o.stopLoad()
	o.stop(o.nodes...)
	o.corrupt(o.nodes[0], values[len(values)-1])
	o.corrupt(o.nodes[1], values[len(values)-2])
	o.start(o.nodes...)
	o.resume()
	o.mustRead("stopped", values)
	o.awaitWhole(o.nodes[0], values[len(values)-1])
	o.awaitWhole(o.nodes[1], values[len(values)-2])
	o.checkReserve()
	o.mustRead("stopped", values)

	values = o.archive("hopeless")
	o.verify()
	o.stop(o.nodes...)
	for _, n := range o.nodes {
		o.corrupt(n, values[10])
	}
	o.start(o.nodes...)
	o.resume()
	o.await("three damaged replicas", func() (string, bool) {
		o.try("consume", "hopeless", "--exit-at-end", "--timeout", "2s") // it finds what the start has not
		out, code := o.try("cluster", "health")
		return out, code == 2 && strings.Contains(out, "without a whole replica: hopeless/0")
	})
	o.verify()
	for _, n := range o.nodes {
		if len(logFilesWith(n, values[0])) == 0 || len(logFilesWith(n, values[39])) == 0 {
			t.Errorf("%s has lost records", n.dir)
		}
	}
}

// loopVolume mounts a new file system on a loop device.
func loopVolume(t *testing.T) (dir string) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("not root: no file system can be mounted")
	}
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	for _, words := range [][]string{
		{"truncate", "--size", "4G", image}, {"mkfs.ext4", "-q", "-F", "-E", "lazy_itable_init=1,nodiscard", image},
		{"mount", "-o", "loop", image, dir},
	} {
		if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
			t.Skipf("%s: %v %s", words[0], err, out)
		}
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }) // the loop device goes with its last user
	return dir
}

// freeze has all writes to a volume of loopVolume hang.
func freeze(t *testing.T, dir string) (thaw func()) {
	t.Helper()
	var volume, parent unix.Stat_t
	if err := errors.Join(unix.Stat(dir, &volume), unix.Stat(filepath.Dir(dir), &parent)); err != nil || volume.Dev == parent.Dev {
		t.Fatalf("%s is no file system of its own: %v", dir, err)
	}
	if out, err := exec.Command("fsfreeze", "--freeze", dir).CombinedOutput(); err != nil {
		t.Skipf("fsfreeze: %v %s", err, out)
	}
	thaw = func() { _ = exec.Command("fsfreeze", "--unfreeze", dir).Run() } // it may not be frozen any more
	t.Cleanup(thaw)
	return thaw
}

// writeAnew writes to every partition with a new client that knows only one node, and returns how long that took.
func (o *operated) writeAnew(seed *node) time.Duration {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), limit)
	defer cancel()
	c := connect(o.t, seed.kafka, append(slices.Clip(o.opts), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	defer c.Close()
	began := time.Now()
	o.rounds++
	for p := range int32(partitions) {
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: p, Value: valueOf(o.rounds, int(p))}).FirstErr(); err != nil {
			o.t.Fatalf("a new client writes to partition %d: %v", p, err)
		}
	}
	return time.Since(began).Round(time.Millisecond)
}

// shortTimeouts are the settings that docs/operate/cluster.md gives for a frozen leader. A disk that hangs may stop the whole process.
var shortTimeouts = []kgo.Opt{
	kgo.ProduceRequestTimeout(2 * time.Second), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.DialTimeout(2 * time.Second),
	kgo.RetryTimeout(4 * time.Second), kgo.MetadataMinAge(time.Second),
}

// Goal: old and new writers continue while the disk of a leader hangs, and health says so. Method: fsfreeze of a loop device;
// first the node leads partitions only, then the metadata too.
func TestOperatorSeesHungDisk(t *testing.T) {
	onlyLong(t)
	o := newOperated(t, 3)
	o.opts = shortTimeouts
	volumes := map[*node]string{}
	for _, n := range o.nodes {
		volumes[n] = loopVolume(t)
		n.dir = filepath.Join(volumes[n], "data")
	}
	o.start(o.nodes...)
	o.open()
	for _, controller := range []bool{false, true} {
		o.awaitEven(3)
		n, row := o.find(func(r listed) bool { return r.Controller == controller })
		thaw, began := freeze(t, volumes[n]), time.Now()
		n.hangs = true
		o.acked.awaitAll(t, 100)
		old := time.Since(began).Round(time.Millisecond)
		t.Logf("controller %v: old writers had 100 more records everywhere after %s, a new one took %s", controller, old,
			o.writeAnew(o.nodes[(slices.Index(o.nodes, n)+1)%3]))
		o.awaitHealth(1, fmt.Sprintf("node %d", row.ID))
		o.awaitWritable()
		thaw()
		n.hangs = false
		o.checkReserve()
	}
	o.verify()
}

// Goal: old and new writers continue while one link is cut, whichever node they ask, and health says so. Method: packets between
// the controller and a leader vanish, and then those between the two others.
func TestOperatorSeesCutLink(t *testing.T) {
	onlyLong(t)
	net, o := newNetwork(t), newOperated(t, 3)
	o.through, o.opts = []string{"ip", "netns", "exec", net.name}, []kgo.Opt{kgo.Dialer(net.dial)}
	for i, n := range o.nodes {
		n.link, n.kafka, n.grpc, n.http = address(i)+":7080", address(i)+":9092", address(i)+":7070", address(i)+":8080"
		n.through, n.options = []string{"ip", "netns", "exec", net.of(i)}, []string{"--link-secret", "of the nodes of this test", "--insecure"}
	}
	o.start(o.nodes...)
	o.open()
	for _, step := range []int{0, 1} {
		o.awaitEven(3)
		controller, _ := o.find(func(r listed) bool { return r.Controller })
		a := (slices.Index(o.nodes, controller) + step) % 3
		cut := func(lost bool) {
			net.lose(a, (a+1)%3, lost)
			net.lose((a+1)%3, a, lost)
		}
		cut(true)
		began := time.Now()
		o.acked.awaitAll(t, 100)
		t.Logf("old writers had 100 more records everywhere after %s", time.Since(began).Round(time.Millisecond))
		o.awaitHealth(1, "")
		for _, n := range o.nodes {
			t.Logf("a new writer took %s", o.writeAnew(n))
		}
		o.awaitWritable()
		o.awaitHealth(1, "do not reach each other")
		for _, n := range o.nodes {
			t.Logf("later, a new writer took %s", o.writeAnew(n))
		}
		cut(false)
		o.checkReserve()
	}
	o.verify()
}
