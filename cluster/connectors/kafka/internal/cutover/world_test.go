package cutover

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/copier"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/reverse"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// world is a mirror of kfake. Its copier runs only when a test says so.
type world struct {
	*sitetest.Site
	t      *testing.T
	groups sitetest.Committed
	config connect.Config
	forgot bool // the source offsets
}

// newWorld has the topic "t" with two partitions, of which the first has "a b c" on both sides.
func newWorld(t *testing.T, options ...kfake.Opt) *world {
	t.Parallel()
	w := &world{Site: sitetest.New(t, options...), t: t, config: connect.Config{"sync.schemas.enabled": "false"}}
	w.Mirror("t", 2, nil)
	w.Produce("t", 0, "a b c")
	w.catchUp()
	return w
}

func (w *world) env() *site.Env {
	env := w.Env(w.config)
	env.Target.Groups = &w.groups
	if w.forgot {
		env.Stored, env.Target.Offsets = nil, noOffsets{}
	}
	return env
}

func (w *world) startCopier() (stop func()) {
	return sitetest.Run(w.t, copier.New(w.env(), func(context.Context, time.Time) error { return nil }))
}

func (w *world) catchUp() {
	defer w.startCopier()()
	sitetest.Await(w.t, "the copy has caught up", func() bool {
		parts := partitionsOf(matching(w.Logs.Topics(), mirror.Topic.Mirrored))
		for i, o := range site.ListOffsets(w.t.Context(), w.Client, parts) {
			if _, end := w.Logs.Range(parts[i].Topic, int(parts[i].Number)); o.Err != nil || end != o.Stable {
				return false
			}
		}
		return true
	})
}

// transaction writes to partition 0 of "t", and returns what ends it.
func (w *world) transaction(words string) (end func(kgo.TransactionEndTry)) {
	c := w.NewClient(kgo.TransactionalID("x"))
	sitetest.Must(w.t, c.BeginTransaction())
	w.ProduceWith(c, "t", 0, words)
	return func(commit kgo.TransactionEndTry) { sitetest.Must(w.t, c.EndTransaction(w.t.Context(), commit)) }
}

func (w *world) commitThere(group string, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, offset, -1)
	sitetest.Must(w.t, w.Admin.CommitAllOffsets(w.t.Context(), group, offsets))
}

func (w *world) promote(r mirror.Promote) mirror.Promoted {
	w.t.Helper()
	done, err := Promote(w.t.Context(), w.env(), r)
	sitetest.Must(w.t, err)
	return done
}

// goBack writes to partition 0 of "t", which is reversed, and ends the way back when the records are there.
func (w *world) goBack(words string) {
	w.t.Helper()
	end := w.Source.PartitionInfo("t", 0).HighWatermark + int64(len(sitetest.Words(words)))
	w.Logs.Append("t", 0, sitetest.Words(words)...)
	stop := sitetest.Run(w.t, reverse.New(w.env()))
	sitetest.Await(w.t, "the task has stored that they are there", func() bool {
		return w.Source.PartitionInfo("t", 0).HighWatermark == end && !strings.Contains(w.Stored()["reverse/log/t/0"].Note, "intents")
	})
	stop()
	w.promote(mirror.Promote{EndReverse: true})
}

// store replaces a source offset.
func (w *world) store(where, note string) {
	sitetest.Must(w.t, w.env().Store(w.t.Context(), connect.Position{Where: where, At: connect.Mark{w.Stored()[where].At[0] + 1}, Note: note}))
}

// noOffsets are those of a mirror that has been removed and added again.
type noOffsets struct{}

func (noOffsets) Stored(context.Context) (map[string]connect.Position, error) { return nil, nil }

// refused expects an error with all the texts, and that no topic has changed.
func (w *world) refused(r mirror.Promote, texts ...string) {
	w.t.Helper()
	before := w.Logs.Topics()
	_, err := Promote(w.t.Context(), w.env(), r)
	if err == nil {
		w.t.Fatalf("%+v is not refused", r)
	}
	expect(w.t, []string{err.Error()}, texts...)
	for _, was := range before {
		if now, _ := w.Logs.Topic(was.Name); now.Promotion != was.Promotion {
			w.t.Errorf("topic %s has changed: %v", was.Name, err)
		}
	}
}

func (w *world) cut(topic string) []record.Offset {
	if t, _ := w.Logs.Topic(topic); t.Promotion != nil {
		return t.Promotion.Cut
	}
	return nil
}

func expect(t *testing.T, lines []string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(strings.Join(lines, "\n"), text) {
			t.Errorf("%q is not in %q", text, lines)
		}
	}
}
