package meta

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

func put(name string, expect uint64, bytes int) definition.Change {
	owner := definition.Owner{Name: "u", Host: "::1", Life: 7, Super: true}
	d := definition.Definition{Kind: "k", Name: name, Body: []byte(strings.Repeat("b", bytes)), Owner: owner}
	return definition.Change{Definition: d, Expect: expect}
}

func drop(name string, expect uint64) definition.Change {
	c := put(name, expect, 1)
	c.Drop = true
	return c
}

// defining is the command of changes, whichever builds the nodes have.
func defining(request uint64, changes ...definition.Change) Command {
	c, err := policy.ChangeDefinitions(&placement.Table{}, request, changes)
	must(err == nil, "change definitions: %v", err)
	return c
}

// anyOfDefinitions is a command of scripts; some repeat the number of an earlier one.
func anyOfDefinitions(rng *rand.Rand, t *placement.Table) Command {
	var changes []definition.Change
	for _, n := range rng.Perm(4)[:1+rng.IntN(3)] {
		c := put("d"+strconv.Itoa(n), 0, rng.IntN(3))
		c.Kind, c.Drop = "k"+strconv.Itoa(rng.IntN(2)), rng.IntN(3) == 0
		was, _ := t.Definition(c.Kind, c.Name)
		c.Expect = was.Version
		changes = append(changes, c)
	}
	return defining(uint64(1+rng.IntN(20)), changes...)
}

// defined is a single node whose third command wrote b and a.
func defined() *Machine {
	m, _ := replay([]state.Entry{
		entry(1, initCluster("c", 1)), entry(2, registerMember(1, "", "")), entry(3, defining(1, put("b", 0, 1), put("a", 0, 2))),
	})
	return m
}

func reborn(t *testing.T, m *Machine) *Machine {
	t.Helper()
	restored := New()
	if err := restored.Restore(m.Snapshot()); err != nil {
		t.Fatal(err)
	}
	return restored
}

// The command that writes a and drops b, and the snapshot of defined.
const (
	storedDefining = "080c92013209020000000000000012190a150a016b1201612201622a017532033a3a31380740011802120c0a060a016b12016210011801"
	storedDefined  = "080a10031a0163200230013a0208015a3f0a180a016b1201611802220262622a017532033a3a31380740010a170a016b12016218012201622a" +
		"017532033a3a313807400110021a080100000000000000"
)

// Goal: definitions that were once stored are read for ever. Method: their bytes, kept here.
func TestStoredDefinitions(t *testing.T) {
	for want, got := range map[string][]byte{
		storedDefining: defining(2, put("a", 2, 1), drop("b", 1)).Frame()[state.FrameRoom:], storedDefined: defined().Snapshot(),
	} {
		if hex.EncodeToString(got) != want {
			t.Errorf("%.10s is written as %x", want, got)
		}
	}
	a, b := put("a", 0, 2).Definition, put("b", 0, 1).Definition
	a.Version, b.Version = 2, 1
	if got := reborn(t, defined()).Table().Definitions["k"]; !reflect.DeepEqual(got, []definition.Definition{a, b}) {
		t.Errorf("restored as %+v", got)
	}
}

// Goal: a request is taken whole or not at all, once however often it comes, and versions never go back. Method: one command after
// the other, each to a machine that was restored from the snapshot before it.
func TestDefinitionsCompareAndSet(t *testing.T) {
	m := defined()
	for i, c := range []struct {
		command       Command
		refusal, want string
	}{
		{defining(2, put("c", 0, 1), put("a", 0, 1)), `has defined "a"`, "a2b1"},
		{defining(2, drop("b", 1), put("a", 1, 1)), `has changed "a"`, "a2b1"},
		{defining(2, drop("c", 1)), `has dropped "c"`, "a2b1"},
		{defining(2, put("a", 2, 1), drop("b", 1), drop("c", 0)), "", "a3"},
		{defining(2, put("a", 2, 1), drop("b", 1), drop("c", 0)), "", "a3"},
		{defining(3, drop("a", 3)), "", ""},
		{defining(1, put("b", 0, 1), put("a", 0, 2)), "", ""}, // the first one, very late
		{defining(4, put("a", 0, 0)), "", "a4"},
	} {
		m = reborn(t, m)
		err, got := m.Apply(entry(uint64(4+i), c.command)), ""
		for _, d := range m.Table().Definitions["k"] {
			got += d.Name + strconv.FormatUint(d.Version, 10)
		}
		refused := fault.CodeOf(err) == fault.ConditionFailed && strings.Contains(err.Error(), c.refusal)
		if got != c.want || c.refusal == "" && err != nil || c.refusal != "" && !refused {
			t.Errorf("command %d: %q, %v", i, got, err)
		}
	}
	for i := range uint64(keptRequests + 1) {
		must(m.Apply(entry(100+i, defining(100+i, drop("x", 0)))) == nil, "drop what is not there")
	}
	if kept := snapshotOf(m).Definitions.Requests; len(kept) != keptRequests || kept[0] != 101 {
		t.Errorf("%d requests are kept, from %d", len(kept), kept[0])
	}
}

func manyDefinitions(prefix string, count, bytes int) (changes []definition.Change) {
	for i := range count {
		changes = append(changes, put(prefix+strconv.Itoa(i), 0, bytes))
	}
	return changes
}

// Goal: each limit rejects with its figure, and a full table can still be made smaller. Method: a table that is filled to the
// last definition of the largest size, and one request for each.
func TestDefinitionLimits(t *testing.T) {
	m, most := defined(), definition.MaxBytes
	for i := range uint64(5) {
		must(m.Apply(entry(4+i, defining(2+i, manyDefinitions(fmt.Sprint(i, "-"), 51, most)...))) == nil, "fill")
	}
	type all = []definition.Change
	strange := put("x", 0, 1)
	strange.Owner.Name = "\xff"
	for name, c := range map[string]struct {
		changes all
		code    fault.Code
		says    string
	}{
		"small":    {all{put("x", 0, 1)}, fault.None, ""},
		"one more": {all{put("x", 0, most)}, fault.PolicyViolation, "16 MiB"},
		"replaced": {all{put("0-0", 3, most)}, fault.None, ""},
		"swapped":  {all{put("0-x", 0, most), drop("0-0", 3)}, fault.None, ""},
		"body":     {all{put("x", 0, most+1)}, fault.PolicyViolation, "65537 bytes, and one may have 64 KiB"},
		"request":  {manyDefinitions("x", 64, most), fault.PolicyViolation, "4 MiB"},
		"twice":    {all{put("x", 0, 1), drop("x", 0)}, fault.InvalidRequest, "twice"},
		"no name":  {all{put("", 0, 1)}, fault.InvalidRequest, "no name"},
		"long":     {all{put(strings.Repeat("n", 1025), 0, 1)}, fault.InvalidRequest, "1024"},
		"no text":  {all{strange}, fault.InvalidRequest, "UTF-8"},
	} {
		command, err := policy.ChangeDefinitions(m.Table(), 99, c.changes)
		if fault.CodeOf(err) != c.code || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", name, err)
		}
		if err == nil && proto.Size(command.stored) > DefinitionBytes(c.changes) {
			t.Errorf("%s: %d bytes were counted as %d", name, proto.Size(command.stored), DefinitionBytes(c.changes))
		}
	}
	two := &placement.Table{Members: map[record.MemberID]*placement.Member{1: {ID: 1, Newest: Newest}, 2: {ID: 2, Newest: versionOfAccess}}}
	if _, err := policy.ChangeDefinitions(two, 1, all{put("x", 0, 1)}); fault.CodeOf(err) != fault.UnsupportedVersion {
		t.Errorf("beside an earlier build: %v", err)
	}
}

// Goal: damaged definitions are rejected, in a snapshot and in a command. Method: break one thing at a time; the unbroken ones
// are the control.
func TestDefinitionDamage(t *testing.T) {
	for name, breaks := range map[string]func(stored){
		"none":          func(stored) {},
		"early version": func(s stored) { s.Version = snapshotOfAccess },
		"no request":    func(s stored) { s.Definitions.Requests = nil },
		"twice":         func(s stored) { s.Definitions.Definitions[1].Name = "a" },
		"no kind":       func(s stored) { s.Definitions.Definitions[0].Kind = "" },
		"no version":    func(s stored) { s.Definitions.Definitions[0].Version = 0 },
		"not given":     func(s stored) { s.Definitions.Version = 1 },
	} {
		s := snapshotOf(defined())
		breaks(s)
		b, err := proto.Marshal(s)
		must(err == nil, "encode: %v", err)
		if err := New().Restore(b); fault.CodeOf(err) == fault.CorruptRecord == (name == "none") {
			t.Errorf("snapshot, %s: %v", name, err)
		}
	}
	type sent = *diskv1.MetadataCommand
	for name, breaks := range map[string]func(sent){
		"none":          func(sent) {},
		"early version": func(c sent) { c.Version = versionOfAccess },
		"no request":    func(c sent) { c.GetChangeDefinitions().Request = 0 },
		"no change":     func(c sent) { c.GetChangeDefinitions().Changes = nil },
		"twice":         func(c sent) { c.GetChangeDefinitions().Changes[1].Definition.Name = "a" },
		"no definition": func(c sent) { c.GetChangeDefinitions().Changes[1].Definition = nil },
	} {
		c := defining(1, put("a", 0, 1), drop("b", 0))
		breaks(c.stored)
		if err := New().Admit(state.EntryControl, c.Frame()[state.FrameRoom:]); fault.CodeOf(err) == fault.CorruptRecord == (name == "none") {
			t.Errorf("command, %s: %v", name, err)
		}
	}
}
