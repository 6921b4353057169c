package meta

import (
	"bytes"
	"encoding/hex"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// grant gives somebody a password, a rule and a quota, and revoke takes them away.
func grant(name string) AccessChange {
	credential := access.Credential{
		Mechanism: access.ScramSHA256, Iterations: 4096, Salt: []byte("s"), StoredKey: bytes.Repeat([]byte{1}, 32),
		ServerKey: bytes.Repeat([]byte{2}, 32),
	}
	entity := access.Entity{User: access.Party{Name: name}, ClientID: access.Party{Default: true}}
	return AccessChange{
		Users: []access.UserChange{{Name: name, Set: []access.Credential{credential}}},
		Add: []access.Rule{{
			Principal: "User:" + name, Host: "::1", Permission: access.Allow, Operation: access.Write, Kind: access.Topic, Name: "t",
			Pattern: access.Prefixed,
		}},
		Quotas: []access.QuotaChange{{Entity: entity, Set: map[string]float64{access.FetchBytes: 8}}},
	}
}

func revoke(name string) AccessChange {
	return AccessChange{
		Users: []access.UserChange{{Name: name, Remove: []access.Mechanism{access.ScramSHA256}}}, Remove: grant(name).Add,
		Quotas: []access.QuotaChange{{Entity: grant(name).Quotas[0].Entity, Remove: []string{access.FetchBytes}}},
	}
}

// decided is the command of a change, whichever builds the nodes have.
func decided(t *placement.Table, c AccessChange) Command {
	command, _, err := policy.ChangeAccess(&placement.Table{Access: t.Access}, c)
	must(err == nil && !command.IsZero(), "change access: %v", err)
	return command
}

// anyOfAccess is a command of scripts.
func anyOfAccess(rng *rand.Rand, t *placement.Table) Command {
	name := "u" + strconv.Itoa(rng.IntN(3))
	if rng.IntN(3) == 0 {
		return decided(t, revoke(name))
	}
	return decided(t, grant(name))
}

// granted is a single node whose third command was grant("a").
func granted() *Machine {
	m, _ := replay([]state.Entry{
		entry(1, initCluster("c", 1)), entry(2, registerMember(1, "", "")), entry(3, decided(&placement.Table{}, grant("a"))),
	})
	return m
}

func snapshotOf(m *Machine) stored {
	s := new(diskv1.MetadataSnapshot)
	must(proto.Unmarshal(m.Snapshot(), s) == nil, "a snapshot that was just made")
	return s
}

// The command of grant("a"), the snapshot after it, and the command of revoke("a").
const (
	storedGrant = "080b8a0193010a510a0161124c08011080201a0173222001010101010101010101010101010101010101010101010101010101010101012a20" +
		"02020202020202020202020202020202020202020202020202020202020202021a180a06557365723a6112033a3a3118032004280232017438" +
		"0422240a016120012a1d0a12636f6e73756d65725f627974655f72617465110000000000002040"
	storedGranted = "080910031a0163200230013a0208015295010a530a0161124c08011080201a0173222001010101010101010101010101010101010101010101" +
		"010101010101010101012a20020202020202020202020202020202020202020202020202020202020202020220031a180a06557365723a6112" +
		"033a3a31180320042802320174380422240a016120012a1d0a12636f6e73756d65725f627974655f72617465110000000000002040"
	storedRevoke = "080b8a013d0a060a01611a010112180a06557365723a6112033a3a31180320042802320174380422190a016120013212636f6e73756d65725f" +
		"627974655f72617465"
)

// Goal: users, rules and quotas that were once stored are read for ever, and without them a snapshot is one that earlier builds
// read. Method: their bytes, kept here.
func TestStoredAccess(t *testing.T) {
	m, restored := granted(), New()
	for want, got := range map[string][]byte{
		storedGrant: decided(m.Table(), grant("a")).Frame()[state.FrameRoom:], storedGranted: m.Snapshot(),
		storedRevoke: decided(m.Table(), revoke("a")).Frame()[state.FrameRoom:],
	} {
		if hex.EncodeToString(got) != want {
			t.Errorf("%.10s is written as %x", want, got)
		}
	}
	if err := restored.Restore(m.Snapshot()); err != nil {
		t.Fatal(err)
	}
	a, want := restored.Table().Access, grant("a")
	if u := a.User("a"); u.Life != 3 || !reflect.DeepEqual(u.Credentials, want.Users[0].Set) ||
		!slices.Equal(a.Rules(access.Filter{}), want.Add) ||
		!reflect.DeepEqual(a.Quotas(), []access.Quota{{Entity: want.Quotas[0].Entity, Limits: want.Quotas[0].Set}}) {
		t.Errorf("restored as %+v, %+v, %+v", u, a.Rules(access.Filter{}), a.Quotas())
	}
	if before := m.Table(); m.Apply(entry(4, decided(before, grant("a")))) != nil || m.Table() != before {
		t.Error("the same again makes another table")
	}
	if err := m.Apply(entry(5, decided(m.Table(), revoke("a")))); err != nil || m.Table().Access != nil || snapshotOf(m).Version != 1 {
		t.Errorf("%v, and left is %v", err, snapshotOf(m))
	}
	if err := m.Apply(entry(6, decided(m.Table(), grant("a")))); err != nil || m.Table().Access.User("a").Life != 6 {
		t.Errorf("%v, and made anew is %+v", err, m.Table().Access.User("a"))
	}
}

// Goal: a change waits for the build of every node, fits an entry, and only its good items reach the log. Method: one table or
// request for each.
func TestChangeAccess(t *testing.T) {
	for newest, want := range map[uint32]fault.Code{versionOfErasure: fault.UnsupportedVersion, Newest: fault.None} {
		two := &placement.Table{Members: map[record.MemberID]*placement.Member{1: {ID: 1, Newest: Newest}, 2: {ID: 2, Newest: newest}}}
		if _, _, err := policy.ChangeAccess(two, grant("a")); fault.CodeOf(err) != want {
			t.Errorf("beside a member of version %d: %v", newest, err)
		}
	}
	table, many := granted().Table(), AccessChange{Add: slices.Repeat(grant("a").Add, MaxAccessBytes/30)}
	if _, _, err := policy.ChangeAccess(table, many); fault.CodeOf(err) != fault.InvalidRequest {
		t.Errorf("%d bytes: %v", many.Bytes(), err)
	}
	c, errs, err := policy.ChangeAccess(table, revoke("b"))
	if s := c.stored.GetChangeAccess(); err != nil || len(errs) != 3 || fault.CodeOf(errs[0]) != fault.ResourceNotFound || errs[1] != nil ||
		len(s.Users) != 0 || len(s.Removed) != 1 || len(s.Quotas) != 1 {
		t.Errorf("%v, %v, %v", s, errs, err)
	}
	if c, errs, err := policy.ChangeAccess(table, AccessChange{Users: revoke("b").Users}); !c.IsZero() || errs[0] == nil || err != nil {
		t.Errorf("nothing that can be taken: %v, %v", errs, err)
	}
	for _, c := range []AccessChange{grant("a"), revoke("a")} {
		if n := proto.Size(decided(table, c).stored); n > c.Bytes() {
			t.Errorf("%d bytes were counted as %d", n, c.Bytes())
		}
	}
}

// Goal: damaged users, rules and quotas are rejected, in a snapshot and in a command. Method: break one thing at a time; the
// unbroken one is the control.
func TestAccessDamage(t *testing.T) {
	type all = *diskv1.StoredAccess
	for name, c := range map[string]struct {
		breaks            func(all)
		snapshot, command bool // is rejected
	}{
		"none":           {func(all) {}, false, false},
		"empty":          {func(s all) { s.Reset() }, true, true},
		"no name":        {func(s all) { s.Users[0].Name = "" }, true, true},
		"mechanism":      {func(s all) { s.Users[0].Credentials[0].Mechanism = 257 }, true, true},
		"short key":      {func(s all) { s.Users[0].Credentials[0].StoredKey = nil }, true, true},
		"permission":     {func(s all) { s.Rules[0].Permission = 259 }, true, true},
		"host":           {func(s all) { s.Rules[0].Host = "name" }, true, true},
		"rate":           {func(s all) { s.Quotas[0].Limits[0].Rate = math.NaN() }, true, true},
		"name or all":    {func(s all) { s.Quotas[0].DefaultUser = true }, true, true},
		"no life":        {func(s all) { s.Users[0].Life = 0 }, true, false},
		"no credential":  {func(s all) { s.Users[0].Credentials = nil }, true, false},
		"rule twice":     {func(s all) { s.Rules = append(s.Rules, s.Rules[0]) }, true, false},
		"a removed rule": {func(s all) { s.Removed = s.Rules }, true, false},
	} {
		s := snapshotOf(granted())
		c.breaks(s.Access)
		b, err := proto.Marshal(s)
		must(err == nil, "encode: %v", err)
		change := &diskv1.MetadataCommand_ChangeAccess{ChangeAccess: s.Access}
		command := Command{&diskv1.MetadataCommand{Version: versionOfAccess, Change: change}}
		restored, admitted := New().Restore(b), New().Admit(state.EntryControl, command.Frame()[state.FrameRoom:])
		if fault.CodeOf(restored) == fault.CorruptRecord != c.snapshot || fault.CodeOf(admitted) == fault.CorruptRecord != c.command {
			t.Errorf("%s: snapshot %v, command %v", name, restored, admitted)
		}
	}
}
