package founding_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/membership/founding"
)

var seeds = flag.Int("seeds", 500, "how many worlds the simulation goes through")

type decider func(self uint64, answers []founding.Answer) founding.Decision

// server is a new node. Its disk outlives restarts, and nothing else does.
type server struct {
	directory uint64 // disk
	cluster   string // disk

	up      bool
	answers []founding.Answer // of this round
	sees    []uint64
	asks    *founding.Decision // the cluster that it asks to be let in
	let     string             // the response, on its way
}

// world is some servers at the addresses of one list, on a bad network.
type world struct {
	rng      *rand.Rand
	decide   decider
	servers  []*server
	list     []string
	made     uint64 // directories and clusters so far
	bad      bool   // responses get lost, servers stop, disks get lost
	cut      int    // a server that reaches nobody but itself; -1: none
	loseDisk bool
	log      strings.Builder
}

func newWorld(seed uint64, n int, decide decider) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 1)), decide: decide, bad: true, cut: -1, loseDisk: true}
	for i := range n {
		w.list = append(w.list, fmt.Sprintf("%c:1", 'a'+i))
		w.servers = append(w.servers, &server{directory: w.next()})
	}
	return w
}

func (w *world) next() uint64 { w.made++; return w.made }

func (w *world) note(i int, format string, args ...any) {
	fmt.Fprintf(&w.log, "%s %s\n", w.list[i], fmt.Sprintf(format, args...))
}

// step lets one server do one small thing: everything else may happen between two of them.
func (w *world) step() {
	i := w.rng.IntN(len(w.servers))
	s := w.servers[i]
	switch luck := w.rng.IntN(100); {
	case !s.up:
		if !w.bad || luck < 20 {
			s.up = true
			w.note(i, "starts")
		}
	case w.bad && luck < 2:
		*s = server{directory: s.directory, cluster: s.cluster}
		w.note(i, "stops")
	case w.bad && w.loseDisk && luck == 2:
		*s = server{directory: w.next()}
		w.note(i, "loses its disk")
	case s.cluster != "":
	case s.let != "":
		if !w.lost() {
			s.cluster = s.let
			w.note(i, "joins %s", s.cluster)
		}
		s.let, s.asks = "", nil
	case s.asks != nil:
		w.join(i, s)
	default:
		w.ask(i, s)
	}
}

func (w *world) lost() bool { return w.bad && w.rng.IntN(10) == 0 }

// reaches says whether a request from one server to another is answered.
func (w *world) reaches(from, to int) bool {
	return w.servers[to].up && (from == to || w.cut != from && w.cut != to && !w.lost())
}

func (w *world) join(i int, s *server) {
	at := slices.Index(w.list, s.asks.At[w.rng.IntN(len(s.asks.At))])
	if w.reaches(i, at) && w.servers[at].cluster == s.asks.Cluster {
		s.let = s.asks.Cluster
		return
	}
	s.asks = nil
}

// ask puts the request to the next address, and acts on the answers when it has all.
func (w *world) ask(i int, s *server) {
	at := len(s.answers)
	a := founding.Answer{Address: w.list[at], Trouble: "does not answer"}
	if other := w.servers[at]; w.reaches(i, at) {
		a = founding.Answer{Address: w.list[at], Directory: other.directory, Cluster: other.cluster,
			Join: w.list, Sees: other.sees}
	}
	if s.answers = append(s.answers, a); len(s.answers) < len(w.list) {
		return
	}
	d := w.decide(s.directory, s.answers)
	s.sees, s.answers = founding.Sees(s.answers), nil
	switch d.Do {
	case founding.Found:
		s.cluster = fmt.Sprint("cluster ", w.next())
		w.note(i, "founds %s", s.cluster)
	case founding.Join:
		s.asks = &d
	}
}

// clusters lists what the disks belong to; "" stands for new ones.
func (w *world) clusters() (out []string) {
	for _, s := range w.servers {
		out = append(out, s.cluster)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// play runs a world from bad to good, and says what is wrong with it.
func (w *world) play() string {
	for range 200 + w.rng.IntN(800) {
		w.step()
		if c := w.clusters(); len(c) > 2 || len(c) == 2 && c[0] != "" {
			return fmt.Sprintf("two clusters: %q", c)
		}
	}
	w.bad = false
	for range 1000 {
		w.step()
	}
	if c := w.clusters(); len(c) != 1 || c[0] == "" {
		return fmt.Sprintf("all is well, and they belong to %q", c)
	}
	return ""
}

// Goal: new nodes always end as one cluster. Method: three to five of them start, stop, lose answers and disks as a seed says; at
// no time there are two clusters, and when all is well there is one.
func TestSeeds(t *testing.T) {
	for seed := range uint64(*seeds) {
		w := newWorld(seed, 3+int(seed%3), founding.Decide)
		if wrong := w.play(); wrong != "" {
			t.Fatalf("seed %d: %s\n%s", seed, wrong, w.log.String())
		}
	}
}

// Goal: a node that comes back empty while it reaches nobody waits, and joins the others later. Method: each node of a cluster in
// turn.
func TestComesBackEmpty(t *testing.T) {
	for seed := range uint64(100) {
		w := newWorld(seed, 3, founding.Decide)
		w.bad = false
		if wrong := w.play(); wrong != "" {
			t.Fatal(wrong)
		}
		is := w.servers[0].cluster
		w.cut = int(seed % 3)
		empty := w.servers[w.cut]
		*empty = server{directory: w.next()}
		for range 500 {
			w.step()
		}
		if empty.cluster != "" {
			t.Fatalf("seed %d: it did not wait\n%s", seed, w.log.String())
		}
		w.cut = -1
		for range 500 {
			w.step()
		}
		if empty.cluster != is {
			t.Fatalf("seed %d: it belongs to %q, the others to %q", seed, empty.cluster, is)
		}
	}
}

// Goal: the simulation sees a second cluster. Method: nodes that found one as soon as a majority has answered, and nodes that do
// not ask whom the others see.
func TestNegativeControls(t *testing.T) {
	majority := func(self uint64, answers []founding.Answer) founding.Decision {
		if d := founding.Decide(self, answers); d.Do == founding.Join {
			return d
		}
		here := slices.DeleteFunc(founding.Sees(answers), func(d uint64) bool { return d == 0 })
		if len(here) > len(answers)/2 && here[0] == self {
			return founding.Decision{Do: founding.Found}
		}
		return founding.Decision{}
	}
	blind := func(self uint64, answers []founding.Answer) founding.Decision {
		for i := range answers {
			answers[i].Sees = founding.Sees(answers)
		}
		return founding.Decide(self, answers)
	}
	for name, control := range map[string]struct {
		decide   decider
		loseDisk bool
		from     uint64 // the first seed: a few before the one that shows it
	}{"majority": {majority, false, 0}, "blind": {blind, true, 6500}} {
		found := 0
		for seed := control.from; seed < control.from+20_000; seed++ {
			w := newWorld(seed, 3+int(seed%3), control.decide)
			w.loseDisk = control.loseDisk
			if strings.HasPrefix(w.play(), "two clusters") {
				found++
				break
			}
		}
		if found == 0 {
			t.Errorf("%s: no seed shows it", name)
		}
	}
}
