//go:build integration

package nats

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

// Goal: a changed source copies what it does on nats-server, but for one case, and Millstream reports the changes that repeat messages.
// Method: each kind of change on both, after a message of each of two subjects.
func TestChangedSources(t *testing.T) {
	mapped := func(from, to string) source {
		return source{SubjectTransforms: mappings{{Source: from, Destination: to}}}
	}
	a, b, all := source{FilterSubject: "*.a"}, source{FilterSubject: "*.b"}, source{}
	compareConsumers(t, map[string]func(clients){
		"widened":   sourceChange{[]source{a}, []source{all}, 1, 5, "1 to 2"}.check,
		"narrowed":  sourceChange{[]source{all}, []source{b}, 2, 4, "2 to 2"}.check,
		"split":     sourceChange{[]source{all}, []source{a, b}, 2, 6, "1 to 2"}.check,
		"merged":    sourceChange{[]source{a, b}, []source{all}, 2, 6, "1 to 2"}.check,
		"renamed":   sourceChange{[]source{mapped("*.a", "x.$1")}, []source{mapped("*.a", "y.$1")}, 1, 3, "1 to 2"}.check,
		"replaced":  sourceChange{[]source{a}, []source{b}, 1, 3, ""}.check,
		"respelled": sourceChange{[]source{a}, []source{mapped("*.a", "")}, 1, 2, ""}.check,
		"later":     sourceChange{[]source{a}, []source{{OptStartSeq: 3}}, 1, 3, ""}.check,
		"purged":    sourceIsWidenedAfterPurge,
	})
}

func (c clients) isMillstream() bool { return !strings.Contains(c.Name(), "nats-server") }

// sourceIsWidenedAfterPurge is where the two differ. Once a stream has removed its first message, nats-server starts a new source at the
// time of the stream's last message. That repeats nothing, but skips purged.b, which was never copied.
func sourceIsWidenedAfterPurge(c clients) {
	c.put("purged.b", "purged.a")
	s := settings{Name: "purged_copy", Sources: []*source{{Name: "purged", FilterSubject: "purged.a"}}}
	c.createStream(s)
	c.holds(s.Name, "1 purged.a")
	c.ok(c.open(s.Name).Purge(c.Context()))
	s.Sources[0].FilterSubject = "purged.*"
	c.ok(c.update(s))
	if c.put("purged.c"); !c.isMillstream() {
		c.holds(s.Name, "2 purged.c")
		return
	}
	c.holds(s.Name, "2 purged.b", "3 purged.a", "4 purged.c")
	c.says(s.Name, "from sequence 1 to 2 may be copied twice")
}

type sourceChange struct {
	from, to      []source
	before, after uint64 // how many copies there are
	repeats       string // the range that the first source reports, if any
}

func (s sourceChange) check(c clients) {
	name := c.stream + "_copy"
	with := func(sources []source) settings {
		copying := settings{Name: name}
		for _, o := range sources {
			o.Name, copying.Sources = c.stream, append(copying.Sources, &o)
		}
		return copying
	}
	await := func(copies, end uint64) *jetstream.StreamInfo {
		return c.awaitStream(name, "has its copies", func(i *jetstream.StreamInfo) bool {
			return i.State.Msgs == copies && (!c.isMillstream() || i.Sources[0].Seq == end)
		})
	}
	c.put(c.stream+".a", c.stream+".b")
	c.createStream(with(s.from))
	await(s.before, 2)
	c.ok(c.update(with(s.to)))
	c.put(c.stream+".a", c.stream+".b")
	switch info := await(s.after, 4); {
	case c.isMillstream() && s.repeats != "":
		c.says(name, "from sequence "+s.repeats+" may be copied twice")
	case info.Sources[0].Error != nil:
		c.Fatal(info.Sources[0].Error)
	}
}

// Goal: health shows a change that repeats messages, and its remedies work. Method: the stream is full, so most repeats are still to come
// when opt_start_seq is raised. The one that is stored is deleted.
func TestChangedSourceAsHinted(t *testing.T) {
	p, c := startCopying(t)
	c.put("ready.a", "ready.a", "ready.a")
	s := settings{Name: "s", MaxMsgs: 4, Discard: jetstream.DiscardNew, Sources: []*source{{Name: "ready", FilterSubject: "ready.a"}}}
	c.createStream(s)
	c.holds("s", "1 ready.a", "2 ready.a", "3 ready.a")
	s.Sources[0].FilterSubject = "ready.*"
	c.ok(c.update(s))
	c.holds("s", "1 ready.a", "2 ready.a", "3 ready.a", "4 ready.a")
	c.says("s", "repeats after sequence 3 here")
	c.says("s", "opt_start_seq 4 ")
	if health := p.health(); !strings.Contains(health, "from sequence 1 to 3 may be copied twice") {
		t.Errorf("health says %s", health)
	}
	s.Sources[0].OptStartSeq = 4
	c.ok(c.update(s))
	c.until("the rest is skipped", func() bool { return c.says("s", "copied twice").Seq == 3 })
	c.ok(c.open("s").DeleteMsg(t.Context(), 4))
	c.put("ready.b")
	c.holds("s", "1 ready.a", "2 ready.a", "3 ready.a", "5 ready.b")
}
