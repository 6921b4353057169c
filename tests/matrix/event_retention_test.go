//go:build integration && linux

package matrix

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
)

var _ = addEvent(event{
	name: "retention", title: "Retention passes a reader", group: changes, needsAll: true, effect: "The records are gone.",
	begin: func(w *world) func() {
		return w.passReaders(func(topics ...string) error { return forAll(topics, w.admin.expireAll) })
	},
})

// expireAll shortens a topic's retention until it is empty. A topic that is only compacted keeps the short retention, to no effect.
func (u *user) expireAll(topic string) error {
	kafka, err := u.kafka()
	if err != nil {
		return err
	}
	defer kafka.Close()
	admin := kadm.NewClient(kafka)
	described, err := admin.DescribeTopicConfigs(u.ctx, topic)
	if err != nil {
		return err
	}
	before := map[string]string{}
	for _, c := range described[0].Configs {
		before[c.Key] = c.MaybeValue()
	}
	setRetention := func(ms string) error { return u.do("topic", "alter", topic, "--config", "retention.ms="+ms) }
	if err := setRetention("1000"); err != nil {
		return err
	} else if before["cleanup.policy"] == "compact" {
		return errors.New("the topic is only compacted")
	}
	err = retry(u.ctx, func() error {
		filled, err := committedEnds(u.ctx, admin, topic)
		if len(filled) > 0 {
			return fmt.Errorf("%s keeps its records up to %v", topic, filled)
		}
		return err
	})
	return errors.Join(err, setRetention(before["retention.ms"]))
}
