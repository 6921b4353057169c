package tiering

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// A copy of a data directory has the ids of its original, and so the same prefix in the store. Only one of the two may write and delete
// there. A node stops at any of these conflicts, and stores it, because the signs fade as its own log goes on:
//
//	its start token is used    Each start uses up a random token, by writing starts/TOKEN, and stores the next one. If the original
//	                           and the copy both have token A, the one that starts second finds starts/A. The first token
//	                           is not random, so that two copies from an earlier build have the same.
//	its files were copied      This stops a copy that starts first. A snapshot of the whole volume shows it only at another site.
//	an object is unexplained   See offload.Unexplained. This finds an original that has not restarted, or has an earlier build.
//	another has taken over     takeovers/TIME is later than the last takeover that this cluster knows.
//
// The operator resolves conflicts with a time: all up to then are accepted. So a setting that is left in place, and copied with the
// directory, does not accept the next copy. All times are Unix seconds.
//
// For example, a snapshot of the volume is taken while the stored token is A:
//
//	the original restarts at 1000     it stores the token B, and writes starts/A
//	the snapshot starts at 2000       it finds starts/A: a conflict at 1000, so it neither uploads nor deletes
//	its operator accepts up to 2100   the conflict is dropped; the node writes takeovers/2100, and draws a new token
//	the original checks again         it finds takeovers/2100, and stops in its turn
//
// Special cases:
//   - A conflict that rests only on copied files is dropped when another node of the cluster uses the store: this node
//     has then only moved to another disk.
//   - A node that cannot save the file when it starts, as on a full disk, may still upload, since that makes room. It
//     writes no marker, so its token stays unused, and it may delete nothing in the store.
//   - A conflict belongs to one store. It does not stop a node that is given another, and holds again if the node comes
//     back.

const (
	ownershipFile = "ownership.json"
	anchorFile    = "anchor" // empty, and never written again

	firstToken = "first-"

	startsDir    = "starts/"
	takeoversDir = "takeovers/"
	deletedDir   = "deleted/"
)

// ownership is the content of ownershipFile. Earlier builds ignore the file, and the markers in the store.
type ownership struct {
	Cluster   string            `json:"cluster"`
	Store     string            `json:"store"` // the URL at the last start
	Anchor    FileID            `json:"anchor"`
	Site      site              `json:"site,omitzero"`
	Token     string            `json:"token"`
	Used      string            `json:"used"` // the token before it, whose marker a crash may have prevented
	TakenOver int64             `json:"taken_over"`
	Conflicts []conflict        `json:"conflicts"`
	Topics    map[string]uint64 `json:"topics"` // the ids of tiered topics, each with a version of the metadata that has it

	Keys       string `json:"keys,omitempty"`        // the ids of the encryption keys at the last check, with spaces
	KeyRemoved int64  `json:"key_removed,omitempty"` // when a check last missed one of them
}

// conflict is a reason to think that the objects belong to another copy of the cluster. The zero value is none.
type conflict struct {
	Why    string `json:"why"`
	At     int64  `json:"at"`
	Store  string `json:"store"`  // it does not hold for another store
	Copied bool   `json:"copied"` // only the files are new, as they also are when one node of a cluster moves to another disk
}

// FileID tells a file from its copy by fields that no tool can copy.
type FileID struct {
	Inode     uint64 `json:"inode"`
	ChangedNs int64  `json:"changed_ns"`
	BornNs    int64  `json:"born_ns,omitempty"` // 0 if unknown
	// Generation tells the uses of one inode apart where BornNs is unknown. It may be 0 too.
	Generation int64 `json:"generation,omitempty"`
}

// differ compares two numbers for which 0 means unknown.
func differ(a, b int64) bool { return a != 0 && b != 0 && a != b }

// Replaces reports whether id is another file than the known one. A new owner changes only ChangedNs, and a file system without stable
// inodes only Inode. A copy that is put back may get the inode of the deleted original.
func (id FileID) Replaces(known FileID) bool {
	reborn := differ(id.BornNs, known.BornNs) || differ(id.Generation, known.Generation)
	isOtherInode := id.Inode != known.Inode || reborn
	return known != FileID{} && id.ChangedNs != known.ChangedNs && isOtherInode
}

// ownerFacts is what the node knows when a check of the ownership begins.
type ownerFacts struct {
	table     *placement.Table
	now       int64
	takenOver int64    // the latest of the setting and the other nodes
	found     conflict // by a partition, or by another node
	confirmed bool     // another node of this cluster uses the store
	keys      string
}

// owner keeps the ownership. Its methods block, and it is not safe for concurrent use.
type owner struct {
	ownership
	dir     string // empty: nothing outlasts the process
	dirID   string // see Ports
	objects objectstore.Store
	saved   []byte
	inPlace bool // the files are those of the last start
	cleared bool // the store has shown no conflict. That allows uploads and releases, which a full disk needs
	started bool // this process has also used its token, which allows deletions
}

// check brings the file and the markers up to date. It writes nothing to the store during a conflict.
func (o *owner) check(ctx context.Context, f ownerFacts) error {
	if o.Cluster != f.table.ClusterID {
		if err := o.load(f); err != nil {
			return o.fileError(err)
		}
	}
	o.learn(f)
	saveErr := o.save(ctx)
	if o.conflict().Why != "" {
		return saveErr
	}
	err := o.findConflicts(ctx, f.now)
	if err == nil && o.conflict().Why == "" {
		o.cleared = true
		if saveErr == nil {
			err = o.writeMarkers(ctx, f.table)
		}
	}
	lastSaveErr := o.save(context.WithoutCancel(ctx)) // also after an error: what the store has shown so far must be kept
	return cmp.Or(err, saveErr, lastSaveErr)
}

// conflict returns the one that holds for the present store.
func (o *ownership) conflict() conflict {
	for _, c := range slices.Backward(o.Conflicts) {
		if c.Store == o.Store {
			return c
		}
	}
	return conflict{}
}

// raise records a conflict, unless it is accepted already or one is known that is as hard to resolve.
func (o *ownership) raise(c conflict, now int64) {
	c.Store = o.Store
	c.At = min(max(c.At, 1), now) // the operator can only accept the past
	known := o.conflict()
	isOpen := c.Why != "" && c.At > o.TakenOver
	outweighs := known.Copied && !c.Copied // another node can lift the known one, but not this one
	if isOpen && (known.Why == "" || outweighs) {
		o.Conflicts = append(o.Conflicts, c)
	}
}

// learn applies what the node knows without asking the store.
func (o *ownership) learn(f ownerFacts) {
	o.TakenOver = max(o.TakenOver, f.takenOver)
	o.Conflicts = slices.DeleteFunc(o.Conflicts, func(c conflict) bool {
		accepted := c.At <= o.TakenOver
		onlyMoved := c.Copied && f.confirmed
		return c.Store == o.Store && (accepted || onlyMoved)
	})
	o.raise(f.found, f.now)
	if slices.ContainsFunc(strings.Fields(o.Keys), func(id string) bool { return !strings.Contains(f.keys, id) }) {
		o.KeyRemoved = f.now
	}
	o.Keys = f.keys
	if o.Topics == nil {
		o.Topics = map[string]uint64{}
	}
	for id, topic := range f.table.ByID {
		if _, known := o.Topics[id.String()]; !known && topic.Config.Tiering != nil {
			o.Topics[id.String()] = f.table.Version
		}
	}
}

func (o *owner) findConflicts(ctx context.Context, now int64) error {
	dir := tiered.ClusterDir(o.Cluster)
	for object, err := range o.objects.List(ctx, dir+takeoversDir) {
		if err != nil {
			return err
		}
		if at, err := strconv.ParseInt(strings.TrimPrefix(object.Key, dir+takeoversDir), 10, 64); err == nil {
			o.raise(conflict{Why: "another copy has taken them over", At: at}, now)
		}
	}
	if o.Token == "" {
		return nil
	}
	marker, used, err := findMarker(ctx, o.objects, dir+startsDir+o.Token)
	if used {
		o.raise(conflict{Why: "another copy of a data directory has run since this one has", At: marker.Modified.Unix()}, now)
		o.Token = "" // it is spent; a new one is drawn once the conflict is accepted
		o.cleared = false
		o.started = false
	}
	return err
}

// writeMarkers records the last takeover, this start, and the tiered topics that were deleted.
func (o *owner) writeMarkers(ctx context.Context, t *placement.Table) error {
	if o.TakenOver > 0 {
		if err := o.mark(ctx, takeoversDir, strconv.FormatInt(o.TakenOver, 10)); err != nil {
			return err
		}
	}
	if !o.started {
		if err := o.useToken(ctx); err != nil {
			return err
		}
		o.started = true
	}
	exists := make(map[string]bool, len(t.ByID))
	for id := range t.ByID {
		exists[id.String()] = true
	}
	for id, version := range o.Topics {
		isDeleted := !exists[id] && t.Version > version // an older table may not have the topic yet
		if isDeleted {
			if err := o.mark(ctx, deletedDir, id); err != nil {
				return err
			}
			delete(o.Topics, id)
		}
	}
	return nil
}

// useToken stores the next token first, so that no crash makes a node find its own marker.
func (o *owner) useToken(ctx context.Context) error {
	if err := o.mark(ctx, startsDir, o.Used); err != nil {
		return err
	}
	o.Used = o.Token
	o.Token = segmentfile.NewID().String()
	if err := o.save(ctx); err != nil {
		return err
	}
	return o.mark(ctx, startsDir, o.Used)
}

// mark makes sure that a marker exists, unless name is empty. It overwrites nothing.
func (o *owner) mark(ctx context.Context, dir, name string) error {
	if name == "" {
		return nil
	}
	key := tiered.ClusterDir(o.Cluster) + dir + name
	if _, found, err := findMarker(ctx, o.objects, key); found || err != nil {
		return err
	}
	return putUnlessLocked(ctx, o.objects, key, []byte(name))
}

// findMarker looks up an object whose content does not matter, so it needs no key. A marker stops a node or allows deletions, and a
// proxy may respond to any look-up with status 200, so a listing must confirm it.
func findMarker(ctx context.Context, store objectstore.Store, key string) (none objectstore.Object, found bool, _ error) {
	if _, err := store.Stat(ctx, key); errors.Is(err, objectstore.ErrNotFound) {
		return none, false, nil
	} else if err != nil && !errors.Is(err, objectstore.ErrNoKey) {
		return none, false, err
	}
	for object, err := range store.List(ctx, key) {
		if err != nil || object.Key == key {
			return object, err == nil, err
		}
	}
	return none, false, fault.New(fault.StorageError, "the object store describes %s, and does not list it", store.URL(key))
}

// putUnlessLocked writes an object whose content never changes. It accepts that a bucket forbids overwriting it.
func putUnlessLocked(ctx context.Context, store objectstore.Store, key string, content []byte) error {
	err := objectstore.PutBytes(ctx, store, key, content)
	if errors.Is(err, objectstore.ErrDenied) {
		if _, statErr := store.Stat(ctx, key); statErr == nil {
			return nil
		}
	}
	return err
}

// load reads the file, and raises a conflict if the directory is not the one in which it was written.
func (o *owner) load(f ownerFacts) error {
	fresh := ownership{Cluster: f.table.ClusterID, Store: o.objects.URL("")}
	if o.dir == "" {
		o.ownership = fresh
		return nil
	}
	anchor, anchorErr := OpenAnchor(o.dir)
	here := siteOf(o.dir)
	var stored ownership
	switch content, err := os.ReadFile(filepath.Join(o.dir, ownershipFile)); {
	case errors.Is(err, fs.ErrNotExist): // on a full disk, the anchor waits for the next start
		stored = fresh
		stored.Token = firstToken + o.dirID
	case err != nil || anchorErr != nil:
		return cmp.Or(err, anchorErr)
	case json.Unmarshal(content, &stored) != nil:
		stored = fresh
		stored.raise(conflict{Why: "the node's " + ownershipFile + " is damaged", At: f.now, Copied: true}, f.now)
	case stored.Cluster != fresh.Cluster: // a recovery has changed the id, and with it the prefix
		stored = fresh
	case stored.Anchor == (FileID{}): // the last start had no anchor to compare with
	case anchor.Replaces(stored.Anchor):
		stored.raise(conflict{Why: "the data directory is a copy", At: anchor.ChangedNs / 1e9, Copied: true}, f.now)
	case here.replaces(stored.Site):
		stored.raise(conflict{Why: "the data directory is on another volume or machine", At: f.now, Copied: true}, f.now)
	default:
		o.inPlace = true
	}
	for i, c := range stored.Conflicts {
		if sameFolder(c.Store, fresh.Store) {
			stored.Conflicts[i].Store = fresh.Store
		}
	}
	stored.Anchor = anchor
	stored.Site = here
	stored.Store = fresh.Store
	o.ownership = stored
	return nil
}

// sameFolder reports whether two URLs lead to one folder, as through a link or a second mount.
func sameFolder(a, b string) bool {
	first, firstErr := os.Stat(strings.TrimPrefix(a, "file://"))
	second, secondErr := os.Stat(strings.TrimPrefix(b, "file://"))
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

// OpenAnchor identifies the anchor in Ports.Dir, and durably creates it if there is none. It blocks on the disk.
func OpenAnchor(dir string) (FileID, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return FileID{}, err
	}
	file, err := os.OpenFile(filepath.Join(dir, anchorFile), os.O_WRONLY|os.O_CREATE, 0o640)
	if err != nil {
		return FileID{}, err
	}
	syncFolders(dir, filepath.Dir(dir))
	id, err := identify(file)
	return id, errors.Join(err, file.Sync(), file.Close())
}

// save replaces the file atomically and durably, as a folder store does with an object.
func (o *owner) save(ctx context.Context) error {
	content, err := json.Marshal(o.ownership)
	if err != nil || o.dir == "" || bytes.Equal(content, o.saved) {
		return err
	}
	folder, err := objectstore.Opener{}.Open(o.dir)
	if err == nil {
		err = errors.Join(objectstore.PutBytes(ctx, folder, ownershipFile, content), folder.Close())
	}
	if err != nil {
		return o.fileError(err)
	}
	o.saved = content
	return nil
}

func (o *owner) fileError(err error) error {
	return fault.New(fault.StorageError, "keep %s: %w", filepath.Join(o.dir, ownershipFile), err).WithHint("check the data volume")
}
