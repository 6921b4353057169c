package membership_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// patience is how long a fact may take to come true.
const patience = 20 * time.Second

// controller gives out ids, as that of a cluster does.
type controller struct {
	mu      sync.Mutex
	members map[uint64]record.MemberID // by directory
	places  []membership.Neighbour
}

func (c *controller) letIn(_ context.Context, who membership.Newcomer) (membership.Admission, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := c.members[who.Directory]
	if id == 0 {
		id = record.MemberID(len(c.members) + 2)
		c.members[who.Directory] = id
	}
	others := slices.Clone(c.places)
	c.places = append(c.places, membership.Neighbour{Member: id, Address: who.Address})
	return membership.Admission{Member: id, Metadata: record.ReplicaID(id) * 10, Neighbours: others}, nil
}

// member is a new node and what it has said.
type member struct {
	t    *testing.T
	o    membership.Options
	path string
	says chan string // progress and log
	done chan struct{}
	is   membership.Standing
	err  error
}

func newMember(t *testing.T) *member {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { _ = l.Close() })
	m := &member{t: t, path: t.TempDir(), says: make(chan string, 1000)}
	m.o = membership.Options{
		Listener: l, Address: l.Addr().String(), Pause: 10 * time.Millisecond, Timeout: 300 * time.Millisecond,
		Versions: link.Versions{Build: "test", Newest: 1},
		Progress: func(s string) { m.says <- s }, Logger: slog.New(slog.NewTextHandler(m, nil)),
	}
	return m
}

// Write implements io.Writer.
func (m *member) Write(b []byte) (int, error) {
	m.says <- "log: " + string(b)
	return len(b), nil
}

// start has the node settle, and serve its link then.
func (m *member) start(ctx context.Context) {
	m.o.Directory = open(m.t, m.path)
	begin(m.t, m.o.Directory)
	m.done = make(chan struct{})
	go func() {
		defer close(m.done)
		if m.is, m.err = membership.Settle(ctx, m.o); m.err != nil {
			return
		}
		l, err := link.Open(link.Options{
			Cluster: m.is.Cluster, Member: m.is.Member, Listener: m.o.Listener, Secret: m.o.Secret, Receive: func(link.Arrival) {},
			Addresses: func(context.Context, record.MemberID) ([]string, error) { return nil, nil }, Contact: m.is.Contact,
		})
		if m.err = err; err == nil {
			m.t.Cleanup(l.Close)
		}
	}()
}

// settled waits until the node has its place.
func (m *member) settled() membership.Standing {
	m.t.Helper()
	select {
	case <-m.done:
	case <-time.After(patience):
		m.t.Fatalf("%s has no place after %s", m.o.Address, patience)
	}
	check(m.t, m.err)
	return m.is
}

// hears waits until the node says something with all of the words.
func (m *member) hears(words ...string) {
	m.t.Helper()
	var last string
	for late := time.After(patience); ; {
		select {
		case last = <-m.says:
			if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(last, w) }) {
				return
			}
		case <-late:
			m.t.Fatalf("%s does not say %q, but %q", m.o.Address, words, last)
		}
	}
}

// three are new nodes with one list, and their controller.
func three(t *testing.T) ([]*member, *controller) {
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, before) })
	c := &controller{members: map[uint64]record.MemberID{}}
	var all []*member
	var list []string
	for range 3 {
		m := newMember(t)
		all, list = append(all, m), append(list, m.o.Address)
	}
	slices.SortFunc(all, func(a, b *member) int { return strings.Compare(a.o.Address, b.o.Address) })
	for _, m := range all {
		m.o.Join, m.o.LetIn = list, c.letIn
	}
	return all, c
}

// Goal: three new nodes with one list found one cluster, whoever comes first, and remember it. Method: over TCP, with a secret;
// the last one starts when the others wait for it; one node sends newcomers on to another.
func TestFoundTogether(t *testing.T) {
	all, c := three(t)
	c.places = []membership.Neighbour{{Member: 1, Address: all[0].o.Address}}
	for _, m := range all {
		m.o.Secret = []byte("0123456789abcdef")
	}
	all[1].o.LetIn = func(context.Context, membership.Newcomer) (membership.Admission, error) {
		return membership.Admission{Ask: all[0].o.Address}, nil
	}
	all[0].start(t.Context())
	all[0].hears("waiting for " + all[1].o.Address + " and " + all[2].o.Address + ", each of which does not answer")
	all[2].start(t.Context())
	all[0].hears("log", "waiting for "+all[1].o.Address+", which does not answer")
	all[1].start(t.Context())
	ids := map[record.MemberID]bool{}
	for i, m := range all {
		is := m.settled()
		ids[is.Member] = true
		if is.Met != 3 {
			t.Errorf("member %d has met %d", i, is.Met)
		}
		if is.Cluster != all[0].is.Cluster || is.Cluster == "" || (i == 0) != (is.Member == 1) || len(is.Neighbours) != int(is.Member)-1 {
			t.Errorf("member %d: %+v", i, is)
		}
		if got := open(t, m.path).Identity(); got != is.Identity {
			t.Errorf("member %d: on the disk %+v, was %+v", i, got, is.Identity)
		}
	}
	if len(ids) != 3 {
		t.Errorf("ids %v", ids)
	}
	empty := newMember(t)
	empty.o.Join, empty.o.Secret = []string{all[1].o.Address}, all[1].o.Secret
	empty.start(t.Context())
	if is := empty.settled(); is.Member != 4 || is.Met != 2 || is.Cluster != all[0].is.Cluster {
		t.Errorf("who is sent on joins as %+v", is)
	}
}

// Goal: one node with data grows into more, and a newcomer whose response got lost gets the same id again. Method: the list names
// that node alone; the first response is given when the newcomer is gone.
func TestGrow(t *testing.T) {
	all, c := three(t)
	one, two := all[0], all[1]
	one.o.Join = nil
	asked, gone := make(chan struct{}), make(chan struct{})
	var once sync.Once
	one.o.LetIn = func(ctx context.Context, who membership.Newcomer) (membership.Admission, error) {
		once.Do(func() {
			close(asked)
			<-gone
		})
		return c.letIn(ctx, who)
	}
	one.start(t.Context())
	one.settled()
	two.o.Join = []string{one.o.Address}
	ctx, cancel := context.WithCancel(t.Context())
	two.start(ctx)
	<-asked
	cancel()
	<-two.done
	close(gone)
	if !errors.Is(two.err, context.Canceled) {
		t.Fatalf("ended with %v", two.err)
	}
	two.start(t.Context())
	if is := two.settled(); is.Cluster != one.is.Cluster || is.Member != 2 || is.Metadata != 20 || len(c.members) != 1 {
		t.Errorf("joined as %+v, members %v", is, c.members)
	}
	again := open(t, two.path)
	is, err := membership.Settle(t.Context(), membership.Options{Directory: again, Join: []string{"nobody:1"}})
	if err != nil || is.Identity != two.is.Identity {
		t.Errorf("a member that has its place: %+v, %v", is, err)
	}
}

// Goal: a new node that cannot found a cluster says why, in one line that names the other side. Method: two nodes, one mistake at
// a time; the wait ends with the context, and its error says the same.
func TestWaits(t *testing.T) {
	for name, test := range map[string]struct {
		with func(one, two *member)
		says string // after the address of the other
	}{
		"secret": {func(one, two *member) {
			one.o.Secret, two.o.Secret = []byte("0123456789abcdef"), []byte("fedcba9876543210")
		}, ", which cannot be spoken to: the other side"},
		"list":  {func(one, two *member) { two.o.Join = two.o.Join[:1] }, ", which was told to join "},
		"build": {func(one, two *member) { two.o.Versions = link.Versions{Build: "later", Oldest: 7, Newest: 8} }, "works with versions"},
		"alone": {func(one, two *member) { one.o.Join = []string{one.o.Address} }, "lead to this node alone"},
	} {
		t.Run(name, func(t *testing.T) {
			all, _ := three(t)
			one, two := all[0], all[1]
			one.o.Join = []string{one.o.Address, two.o.Address}
			two.o.Join = []string{one.o.Address, two.o.Address}
			test.with(one, two)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			one.start(ctx)
			two.start(ctx)
			one.hears("belongs to no cluster yet", test.says)
			if name == "alone" {
				two.hears("waiting for") // before its first round has ended it is still asking
			} else {
				two.hears("belongs to no cluster yet", one.o.Address, "which")
			}
			cancel()
			for _, m := range all[:2] {
				<-m.done
				if !errors.Is(m.err, context.Canceled) || !strings.Contains(m.err.Error(), "while waiting for") {
					t.Errorf("ended with %v", m.err)
				}
			}
		})
	}
}

// Goal: what cannot work is rejected at once. Method: one mistake at a time.
func TestSettleRefuses(t *testing.T) {
	for want, with := range map[string]func(*membership.Options){
		"not host:port": func(o *membership.Options) { o.Join = []string{"a"} },
		"name 64 at most": func(o *membership.Options) {
			for i := range 65 {
				o.Join = append(o.Join, fmt.Sprintf("a:%d", i))
			}
		},
		"has no link":       func(o *membership.Options) { o.Join, o.Listener = []string{"a:1"}, nil },
		"at least 16":       func(o *membership.Options) { o.Join, o.Secret = []string{"a:1"}, []byte("short") },
		"knows no deadline": func(o *membership.Options) { o.Join, o.Listener = []string{"a:1"}, &odd{o.Listener} },
	} {
		m := newMember(t)
		m.o.Directory = open(t, m.path)
		with(&m.o)
		if _, err := membership.Settle(t.Context(), m.o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, not %q", err, want)
		}
	}
}

// odd is a listener without deadlines.
type odd struct{ net.Listener }

// Goal: of three new nodes the first alone would found, and only once the others have responded. Those learn of its cluster, and
// nothing is written. Method: all ask; the first then founds, and asks again with its data and with a new directory.
func TestWouldFound(t *testing.T) {
	all, _ := three(t)
	ask := func(m *member, path string) <-chan bool {
		answer := make(chan bool, 1)
		go func() {
			founds, err := membership.WouldFound(t.Context(), path, m.o)
			if err != nil {
				t.Error(err)
			}
			answer <- founds
		}()
		return answer
	}
	first, second := ask(all[0], all[0].path), ask(all[1], all[1].path)
	all[0].hears("waiting for " + all[2].o.Address + ", which does not answer")
	third := ask(all[2], all[2].path)
	if !<-first {
		t.Fatal("the first node would not found")
	}
	if written, err := os.ReadDir(all[0].path); err != nil || len(written) > 0 {
		t.Errorf("the directory has %v: %v", written, err)
	}
	check(t, membership.BeginRestore(all[0].path, ""))
	if !<-ask(all[0], all[0].path) {
		t.Error("an interrupted restore would not resume")
	}
	check(t, membership.EndRestore(all[0].path, membership.Identity{Cluster: "restored", Member: 1, Metadata: 1}, nil))
	if founds, err := membership.WouldFound(t.Context(), all[0].path, all[0].o); founds || fault.CodeOf(err) != fault.DuplicateResource {
		t.Errorf("a node with data: %v, %v", founds, err)
	}
	all[0].start(t.Context())
	all[0].settled()
	if <-second || <-third {
		t.Error("another node would found too")
	}
	if <-ask(all[1], t.TempDir()) {
		t.Error("a node that has lost its data would found")
	}
}
