package file

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"

	forks "github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// ledger is stored beside a file as .NAME.ledger, in JSON.
type ledger struct {
	Bytes      int64      `json:"bytes"`
	Head       uint32     `json:"head"`    // the checksum of its first bytes
	Writing    bool       `json:"writing"` // the bytes after Bytes are from a task attempt that crashed
	Rolling    bool       `json:"rolling"` // the file may have its number already
	Rolled     int        `json:"rolled"`
	Partitions []*written `json:"partitions"`
}

// written records how much of a partition is in the file and in the files rolled before it.
type written struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	Next      record.Offset    `json:"next"`
	Reading   string           `json:"reading"` // the identifier from Readings that Next is valid for; "": any
}

// next converts Next to an identifier from Readings.
func (w *written) next(reading string) record.Offset {
	if w.Reading == reading {
		return w.Next
	}
	base, _ := forks.Split(reading)
	return forks.Covered(cmp.Or(w.Reading, base), w.Next, reading)
}

// take returns false for a record that is already written.
func (w *written) take(r *connect.Record, reading string) bool {
	w.Next, w.Reading = w.next(reading), reading
	if r.Place.Offset < w.Next {
		return false
	}
	w.Next = r.Place.Offset + 1
	return true
}

// output is a file that is being written.
type output struct {
	root   *os.Root
	name   string
	file   *os.File
	buffer *bufio.Writer
	ledger ledger // as it will be stored next
	dirty  bool
	broken error // nothing is stored after this error: once fsync has failed, a later success proves nothing
}

func openOutput(root *os.Root, name string) (*output, error) {
	o := &output{root: root, name: name}
	if err := errors.Join(plainOrMissing(root, name), root.MkdirAll(path.Dir(name), 0o755)); err != nil {
		return nil, err
	}
	if err := o.open(); err != nil {
		return nil, err
	}
	if err := o.recover(); err != nil {
		return nil, errors.Join(err, o.file.Close())
	}
	return o, nil
}

func (o *output) open() error {
	f, err := o.root.OpenFile(o.name, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	if err := lock(f); err != nil {
		return errors.Join(fmt.Errorf("another task writes it (%w): give each connector a file of its own", err), f.Close())
	}
	o.file, o.buffer = f, bufio.NewWriterSize(f, 64<<10)
	return nil
}

func (o *output) ledgerName() string {
	return path.Join(path.Dir(o.name), "."+path.Base(o.name)+".ledger")
}

// recover truncates what a crash has left. A file that the ledger does not describe is appended to unchanged.
func (o *output) recover() error {
	text, err := o.root.ReadFile(o.ledgerName())
	if err == nil {
		err = json.Unmarshal(text, &o.ledger)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s cannot be read (%w): remove it, at the price of some lines twice", o.ledgerName(), err)
	}
	info, err := o.file.Stat()
	if err != nil {
		return err
	}
	l, size := &o.ledger, info.Size()
	now, err := probe(o.file, max(0, min(l.Bytes, size, probeBytes)))
	switch same := size >= l.Bytes && now.head == l.Head; {
	case err != nil:
		return err
	case same && l.Writing && size > l.Bytes:
		if err := o.file.Truncate(l.Bytes); err != nil {
			return err
		}
		size = l.Bytes
	case !same && !l.Rolling:
		l.Partitions = nil
	}
	l.Bytes, l.Writing, l.Rolling = size, true, false
	return o.store()
}

func (o *output) partition(p connect.Partition) *written {
	for _, w := range o.ledger.Partitions {
		if w.Topic == p.Topic && w.Partition == p.Number {
			return w
		}
	}
	w := &written{Topic: p.Topic, Partition: p.Number}
	o.ledger.Partitions = append(o.ledger.Partitions, w)
	return w
}

func (o *output) add(line []byte) error {
	_, err := o.buffer.Write(line) // the buffer keeps its error, so store returns it
	o.ledger.Bytes, o.dirty = o.ledger.Bytes+int64(len(line)), true
	return err
}

func (o *output) settle() error {
	if !o.dirty {
		return o.broken
	}
	return o.store()
}

// store makes the file durable, and then the ledger.
func (o *output) store() error {
	if o.broken == nil {
		o.broken = errors.Join(o.buffer.Flush(), o.file.Sync())
	}
	if o.broken == nil {
		o.broken = o.storeLedger()
	}
	o.dirty = false
	return o.broken
}

func (o *output) storeLedger() error {
	info, err := o.file.Stat()
	if err != nil {
		return err
	}
	o.ledger.Bytes = info.Size() // someone may have emptied it
	head, err := probe(o.file, min(o.ledger.Bytes, probeBytes))
	if err != nil {
		return err
	}
	o.ledger.Head = head.head
	f, err := o.root.Create(o.ledgerName() + ".new")
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(f).Encode(o.ledger), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := o.root.Rename(o.ledgerName()+".new", o.ledgerName()); err != nil {
		return err
	}
	dir, err := o.root.Open(path.Dir(o.name))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// roll renames out.txt to out.000001.txt.
func (o *output) roll() error {
	var to string
	for taken := true; taken; {
		o.ledger.Rolled++
		to = fmt.Sprintf("%s.%06d%s", strings.TrimSuffix(o.name, path.Ext(o.name)), o.ledger.Rolled, path.Ext(o.name))
		_, err := o.root.Lstat(to)
		taken = err == nil
	}
	o.ledger.Rolling = true
	if err := o.store(); err != nil {
		return err
	}
	full := o.file
	o.broken = o.root.Rename(o.name, to)
	if o.broken == nil {
		o.broken = o.open()
	}
	if o.broken != nil {
		return o.broken
	}
	o.ledger.Rolling = false
	return errors.Join(o.store(), full.Close())
}

// moved reports whether the file was renamed or removed.
func (o *output) moved() bool {
	mine, err := o.file.Stat()
	named, other := o.root.Stat(o.name)
	return err != nil || other != nil || !os.SameFile(mine, named)
}

func (o *output) close() error {
	o.ledger.Writing = false
	return errors.Join(o.store(), o.file.Close())
}
