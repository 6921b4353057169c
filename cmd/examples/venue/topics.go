package venue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/topology"
)

// Topics creates the topics that a topology reads and writes, with the given number of partitions, except those that an earlier
// call has created. Its error names any leftovers of an earlier run; with -reset they are deleted instead. It blocks.
func (v *Venue) Topics(ctx context.Context, topo *topology.Topology, partitions int) error {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	g := topo.Graph()
	named := v.claim(slices.Concat(g.SourceTopics(), g.SinkTopics()))
	own := []string{g.DeadLetter} // the job creates these
	for _, r := range g.Repartitions {
		own = append(own, r.Topic)
	}
	for _, s := range g.Stores {
		own = append(own, s.Changelog)
	}
	if err := v.clear(ctx, g.App, slices.Concat(named, v.claim(own))); err != nil {
		return err
	}
	admin := kadm.NewClient(v.client)
	for _, name := range named {
		err := Until(ctx, "the deletion of topic "+name, func(ctx context.Context) (bool, error) {
			_, err := admin.CreateTopic(ctx, int32(partitions), -1, nil, name)
			if v.reset && errors.Is(err, kerr.TopicAlreadyExists) {
				return false, nil
			}
			return true, err
		})
		if err != nil {
			return fmt.Errorf("create topic %s: %w", name, err)
		}
	}
	return v.await(ctx, named, true)
}

// claim returns the topics that no earlier call was given.
func (v *Venue) claim(topics []string) (fresh []string) {
	for _, name := range topics {
		if name != "" && !v.claimed[name] {
			v.claimed[name], fresh = true, append(fresh, name)
		}
	}
	return fresh
}

// clear ensures that none of the topics exists.
func (v *Venue) clear(ctx context.Context, app string, topics []string) error {
	left, err := v.existing(ctx, topics)
	switch {
	case err != nil:
		return err
	case !v.reset && len(left) > 0:
		return fmt.Errorf("the server has these topics already, probably from an earlier run: %s; "+
			"run it again with -reset, which deletes the example's topics and groups first", strings.Join(left, ", "))
	case !v.reset:
		return nil
	}
	admin := kadm.NewClient(v.client)
	if !v.apps[app] {
		v.apps[app] = true
		err := Until(ctx, "the consumers of group "+app+" to leave", func(ctx context.Context) (bool, error) {
			_, err := admin.DeleteGroup(ctx, app)
			if errors.Is(err, kerr.GroupIDNotFound) {
				return true, nil
			} else if errors.Is(err, kerr.NonEmptyGroup) { // a killed run stays in the group until its session times out
				return false, nil
			}
			return true, err
		})
		if err != nil {
			return fmt.Errorf("delete group %s: %w", app, err)
		}
	}
	for _, name := range left {
		if _, err := admin.DeleteTopic(ctx, name); err != nil {
			return fmt.Errorf("delete topic %s: %w", name, err)
		}
	}
	return v.await(ctx, left, false)
}

// await waits until a broker's metadata has caught up with the controller: all the topics exist, or none.
func (v *Venue) await(ctx context.Context, topics []string, there bool) error {
	return Until(ctx, "news of the topics "+strings.Join(topics, ", "), func(ctx context.Context) (bool, error) {
		known, err := v.existing(ctx, topics)
		return there && len(known) == len(topics) || !there && len(known) == 0, err
	})
}

// existing returns those of the topics that the server has.
func (v *Venue) existing(ctx context.Context, topics []string) ([]string, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	all, err := kadm.NewClient(v.client).ListTopics(ctx, topics...)
	if err != nil {
		return nil, fmt.Errorf("look for topics: %w", err)
	}
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return !all.Has(name) }), nil
}
