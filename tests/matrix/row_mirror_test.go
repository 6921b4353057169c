//go:build integration && linux

package matrix

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

var _ = addRow(row{
	name: "mirror", title: "Mirrors", group: connectors,
	isStorage: true, passesBytes: true, isLater: true,
	new: func(p *place) feature { return &mirroredTopic{plainTopic: plainTopic{p}} },
	reactions: []reaction{pausedByRestore, {
		to: at("trim", "retention", "partitions"), says: `refused: .*(read-only|POLICY_VIOLATION)`, lasts: true,
		effect: "It is rejected: a mirrored topic follows its source until it is promoted.",
	}, {
		to: at("reset"), says: `refused: .*offsets of mirror .* cannot be changed`, lasts: true,
		effect: "The reset is rejected, because they go on at the end of each partition.",
	}, {
		to: at("recreate"), sometimes: true, effect: "They create the topic themselves, and copy it anew.",
	}},
})

// mirroredTopic is fed in a second cluster. Once it is promoted, it is a plain topic.
type mirroredTopic struct {
	plainTopic
	site       *harness.Nodes // three, because the copy gets as many replicas as the original
	isPromoted atomic.Bool
}

var _ interface {
	copying
	pausable
	resettable
} = (*mirroredTopic)(nil)

func (m *mirroredTopic) createInputs() error {
	if m.isPromoted.Load() {
		return m.plainTopic.createInputs()
	}
	return nil
}

func (m *mirroredTopic) create() error {
	return inOrder(m.startSite, func() error {
		return m.atSource(func(admin *kadm.Client) error {
			settings := map[string]*string{"retention.ms": new(fmt.Sprint(retention.Milliseconds()))}
			_, err := admin.CreateTopic(m.ctx, 3, -1, settings, m.name)
			return err
		})
	}, func() error {
		return m.insist("mirror", "add", m.name, "--from", "kafka://"+m.site.Brokers(), "--groups", m.name+".*", "--tasks", "2",
			"security.protocol=sasl_plaintext", "sasl.mechanism=scram-sha-256", "username=admin", "password="+adminPassword)
	})
}

func (m *mirroredTopic) startSite() (err error) {
	dir := filepath.Join(m.dir, "second-site")
	if m.site, err = harness.NewNodes(harness.Binary(m.t), dir); err != nil {
		return err
	}
	m.t.Cleanup(m.site.Kill)
	m.site.Options = []string{"--security-admin", "file:" + dir + ".admin", "--link-secret", "of the nodes of the second site"}
	return inOrder(func() error { return os.WriteFile(dir+".admin", []byte(adminPassword), 0o600) },
		func() error { return m.site.Start(0, 1, 2) })
}

func (m *mirroredTopic) sourceSeeds() kgo.Opt { return kgo.SeedBrokers(m.site.Kafka[:]...) }

func (m *mirroredTopic) atSource(do func(*kadm.Client) error) error {
	c, err := m.admin.kafka(m.sourceSeeds())
	if err != nil {
		return err
	}
	defer c.Close()
	return retry(m.ctx, func() error { return do(kadm.NewClient(c)) })
}

func (m *mirroredTopic) send(ctx context.Context, i item) (err error) {
	if m.producer == nil && !m.isPromoted.Load() {
		if m.producer, err = m.admin.kafka(m.sourceSeeds()); err != nil {
			return err
		}
	}
	return m.plainTopic.send(ctx, i)
}

func (m *mirroredTopic) truth() (tally, error) {
	records, err := m.admin.records(m.ctx, m.name, m.sourceSeeds())
	t := tally{}
	for _, r := range records {
		t.addItem(r.Value)
	}
	return t, err
}

// read also checks that each record has the offset and the time of its original.
func (m *mirroredTopic) read(ctx context.Context) (tally, error) {
	items, err := m.plainTopic.read(ctx)
	if err != nil || m.isPromoted.Load() {
		return items, err
	}
	copies, err := m.admin.records(ctx, m.name)
	originals, sourceErr := m.admin.records(ctx, m.name, m.sourceSeeds())
	placeOf := func(r *kgo.Record) string {
		return fmt.Sprintf("%d@%d at %d", r.Partition, r.Offset, r.Timestamp.UnixMilli())
	}
	places := map[string]string{}
	for _, r := range originals {
		places[string(r.Value)] += placeOf(r) + ";"
	}
	for _, r := range copies {
		if want := places[string(r.Value)]; want != "" && !matches("(^|;)"+placeOf(r)+";", want) {
			return nil, fmt.Errorf("a record is at %s, and its original at %s", placeOf(r), want)
		}
	}
	return items, errors.Join(err, sourceErr)
}

// whileMirrored runs a command that has no use after the promotion.
func (m *mirroredTopic) whileMirrored(words ...string) error {
	if m.isPromoted.Load() {
		return nil
	}
	return m.admin.insist(words...)
}

func (m *mirroredTopic) pause() error  { return m.whileMirrored("mirror", "pause", m.name) }
func (m *mirroredTopic) resume() error { return m.whileMirrored("mirror", "resume", m.name) }

func (m *mirroredTopic) resetOffsets() error {
	if m.isPromoted.Load() {
		return nil
	}
	return inOrder(connector{m.place}.pause, func() error { return m.admin.do("connect", "offsets", m.name, "--reset", "--yes") })
}

// misleadChecker trims the source and writes to it while the mirror is paused.
func (m *mirroredTopic) misleadChecker() error {
	return inOrder(m.pause, func() error {
		return m.atSource(func(admin *kadm.Client) error {
			ends, err := admin.ListEndOffsets(m.ctx, m.name)
			if err == nil {
				_, err = admin.DeleteRecords(m.ctx, ends.Offsets())
			}
			return err
		})
	}, func() error { return m.send(m.ctx, m.item(m.next())) })
}
