package membership

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/machine/meta"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The ids of the node that founds a cluster, and of its replica of the metadata log.
const (
	firstMember  = 1
	FirstReplica = 1
)

// Identity is the cluster and the node that a data directory belongs to. It is zero for a new directory.
type Identity struct {
	Cluster  string
	Member   record.MemberID
	Metadata record.ReplicaID // the node's replica of the metadata log
}

// Founder reports whether this node founded the cluster. Only the founder may bootstrap the raft group of the metadata log, and
// only if Directory.Written shows that its replica has never written.
func (i Identity) Founder() bool { return i.Metadata == FirstReplica }

// Neighbour is another node of the cluster and its link address, "host:port".
type Neighbour struct {
	Member  record.MemberID
	Address string
}

// Directory is the node's persistent identity, stored in the member file of its data directory. The caller holds the lock of the
// data directory. It is safe for concurrent use. A method that changes it returns when the change is durable; after an error it
// is unchanged.
type Directory struct {
	path          string
	requestedHold atomic.Uint32 // see RequestedHold
	upgraded      bool

	mu   sync.Mutex
	file *diskv1.MemberFile // never changed, but replaced
}

// Open reads the member file. It writes nothing: a directory without one is new until Found or Join. Errors: the file is damaged
// or has a newer format; the directory has a log but no member file.
func Open(path string) (*Directory, error) { return open(path, false) }

// OpenToRecover is like Open, but also accepts a directory whose recovery was interrupted.
func OpenToRecover(path string) (*Directory, error) { return open(path, true) }

func open(path string, toRecover bool) (*Directory, error) {
	if err := checkNotRestoring(path); err != nil {
		return nil, err
	}
	file, err := readFile(path)
	if err != nil {
		return nil, err
	}
	if file.GetClusterId() == "" {
		if _, err := os.Stat(filepath.Join(path, logName)); err == nil {
			return nil, fmt.Errorf("data directory %s holds a log but no member file: "+
				"restore the file named %q, or use an empty directory", path, FileName)
		}
	}
	if file.GetRecovering() && !toRecover {
		return nil, fault.New(fault.FencedInstanceID, "data directory %s cannot be used: %s", path, interrupted).
			WithHint("run millstream recover --execute again, with the same directories")
	}
	if why := file.GetRefused(); why != "" && !file.GetRecovering() {
		return nil, fault.New(fault.FencedInstanceID, "the cluster no longer accepts data directory %s: %s", path, why).
			WithHint("give this node an empty directory: it joins anew and gets its data from the others")
	}
	if file == nil {
		file = &diskv1.MemberFile{Version: dataFormatVersion}
	}
	for file.Directory == 0 {
		file.Directory = random()
	}
	d := &Directory{path: path, file: file}
	if err := d.readHoldRequest(); err != nil {
		return nil, err
	}
	return d, nil
}

// Begin increments the start count and draws a random incarnation id. Of two processes with one node id, or two copies of a
// directory, the higher start count wins; two incarnations with the same start count reveal a copy. A starting node calls it
// first. For a new directory it writes no file yet, because no other node knows the directory.
func (d *Directory) Begin() (start, incarnation uint64, err error) {
	d.upgraded = lastBuildOf(d.now()) < meta.Newest
	err = d.change(func(f *diskv1.MemberFile) bool {
		f.Starts++
		start = f.Starts
		return f.ClusterId != ""
	})
	return start, random(), err
}

// Refuse records why the cluster rejects the directory, which can then no longer be opened. Otherwise each start of an old copy
// would raise its start count, until the cluster took it for the real node.
func (d *Directory) Refuse(why string) error {
	return d.change(func(f *diskv1.MemberFile) bool {
		f.Refused = why
		return true
	})
}

const interrupted = "its recovery was interrupted"

// BeginRecovery prevents a start from the directory until EndRecovery: in between it belongs to neither cluster.
func (d *Directory) BeginRecovery() error {
	return d.change(func(f *diskv1.MemberFile) bool {
		f.Recovering, f.Refused = true, interrupted
		return true
	})
}

// Recovering reports whether a recovery has begun, and not ended.
func (d *Directory) Recovering() bool { return d.now().Recovering }

// EndRecovery makes the directory a node of the recovered cluster.
func (d *Directory) EndRecovery(cluster string, metadata record.ReplicaID, others []Neighbour) error {
	return d.change(func(f *diskv1.MemberFile) bool {
		f.Recovering, f.Refused, f.ClusterId, f.MetadataReplicaId, f.Neighbours = false, "", cluster, uint64(metadata), stored(others)
		return true
	})
}

// ID is the directory's permanent random id. Copies of the directory have the same id.
func (d *Directory) ID() uint64 { return d.now().Directory }

// Identity returns the identity of the directory; zero while it is new.
func (d *Directory) Identity() Identity {
	f := d.now()
	return Identity{f.ClusterId, record.MemberID(f.MemberId), record.ReplicaID(f.MetadataReplicaId)}
}

// Found makes the directory the first node of a new cluster.
func (d *Directory) Found() error {
	return d.Join(Identity{NewClusterID(), firstMember, FirstReplica}, nil)
}

// Join makes the directory a node of a cluster, permanently and atomically.
func (d *Directory) Join(id Identity, others []Neighbour) error {
	if id.Cluster == "" || id.Member == 0 || id.Metadata == 0 {
		return fmt.Errorf("join cluster %q as node %d with metadata replica %d: none of them may be empty",
			id.Cluster, id.Member, id.Metadata)
	}
	var taken string
	err := d.change(func(f *diskv1.MemberFile) bool {
		taken = f.ClusterId
		if taken != "" {
			return false
		}
		f.ClusterId, f.MemberId, f.MetadataReplicaId = id.Cluster, uint64(id.Member), uint64(id.Metadata)
		f.Neighbours = stored(others)
		return true
	})
	if err != nil {
		return err
	}
	if taken != "" {
		return fmt.Errorf("join cluster %q: data directory %s belongs to cluster %q", id.Cluster, d.path, taken)
	}
	_ = os.Remove(filepath.Join(d.path, newFileName)) // a leftover file is never read again
	return nil
}

// Written is the highest replica id through which all replicas of this node have written to their logs. A replica at or below it
// with an empty log has lost its log: it must neither vote nor bootstrap its raft group again.
func (d *Directory) Written() record.ReplicaID { return record.ReplicaID(d.now().WrittenReplicaId) }

// RaiseWritten raises Written. A lower id changes nothing and costs nothing.
func (d *Directory) RaiseWritten(to record.ReplicaID) error {
	return d.change(func(f *diskv1.MemberFile) bool {
		higher := uint64(to) > f.WrittenReplicaId
		f.WrittenReplicaId = max(f.WrittenReplicaId, uint64(to))
		return higher
	})
}

// Neighbours returns the last known addresses of the other nodes, sorted by id. With them a starting node reaches the others
// before it has read any metadata.
func (d *Directory) Neighbours() []Neighbour {
	var out []Neighbour
	for _, n := range d.now().Neighbours {
		out = append(out, Neighbour{record.MemberID(n.MemberId), n.Address})
	}
	return out
}

// Remember replaces Neighbours. It writes nothing if they are unchanged.
func (d *Directory) Remember(others []Neighbour) error {
	now := stored(others)
	return d.change(func(f *diskv1.MemberFile) bool {
		same := slices.EqualFunc(f.Neighbours, now, func(a, b *diskv1.MemberFile_Neighbour) bool {
			return a.MemberId == b.MemberId && a.Address == b.Address
		})
		f.Neighbours = now
		return !same
	})
}

// keep makes the id of a new directory durable, before other nodes learn it.
func (d *Directory) keep() error { return d.change(func(*diskv1.MemberFile) bool { return true }) }

func (d *Directory) now() *diskv1.MemberFile {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.file
}

// change applies how to a copy of the file's content, and then replaces the old content. how reports whether the copy must be
// written first.
func (d *Directory) change(how func(*diskv1.MemberFile) (write bool)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := proto.Clone(d.file).(*diskv1.MemberFile)
	if how(next) {
		d.noteBuild(next)
		if err := writeFile(d.path, next); err != nil {
			return err
		}
	}
	d.file = next
	return nil
}

func stored(others []Neighbour) []*diskv1.MemberFile_Neighbour {
	var out []*diskv1.MemberFile_Neighbour
	for _, n := range others {
		out = append(out, &diskv1.MemberFile_Neighbour{MemberId: uint64(n.Member), Address: n.Address})
	}
	slices.SortFunc(out, func(a, b *diskv1.MemberFile_Neighbour) int { return cmp.Compare(a.MemberId, b.MemberId) })
	return out
}

// NewClusterID returns 16 random bytes in the URL-safe form that Kafka's tools print.
func NewClusterID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return base64.RawURLEncoding.EncodeToString(b[:])
}

func random() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}
