package nats

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/topology/connect"
)

// The settings of a mirror. They have the names of the plugin mirror, so that the options of `millstream mirror` serve both.
const (
	keyListed          = "source.topics"
	keyStreams         = "source.topics.regex"
	keyExclude         = "source.topics.exclude"
	keyConsumers       = "groups.regex"
	keyExcludeConsumer = "groups.exclude"
	keyRate            = "max.bytes.per.second"
	keyRefresh         = "refresh.interval.ms"
)

// Mirror returns the plugin nats-mirror, which copies JetStream's streams, buckets and object stores with their sequences and consumers.
func Mirror() connect.Plugin {
	return connect.Plugin{
		Name: mirror.NATSPlugin, Doc: "Copies the streams of a NATS system, and keeps their sequences.", Guarantee: connect.ExactlyOnce,
		KeyConverter: "bytes", ValueConverter: "bytes",
		Keys: keys(
			connect.Key{Name: keyListed, Type: connect.List, Doc: "the streams to mirror; bucket B is KV_B, and object store B is OBJ_B"},
			connect.Key{Name: keyStreams, Doc: "a regular expression for entire stream names; all streams if neither is set"},
			connect.Key{Name: keyExclude, Default: `\$MQTT_.*`, Doc: "streams to exclude from that expression"},
			connect.Key{Name: keyConsumers, Default: ".*", Doc: "a regular expression for the durable consumers that are copied"},
			connect.Key{Name: keyExcludeConsumer, Doc: "consumers to exclude from that expression"},
			connect.Key{Name: keyRate, Type: connect.Int, Default: "0", Doc: "the most that all tasks together fetch; 0: no limit"},
			connect.Key{
				Name: keyRefresh, Type: connect.Duration, Default: "5000", Min: 50, Doc: "how often new streams, consumers and deletions are copied",
			},
		),
		Validate: func(c connect.Config) []connect.Problem {
			_, ofSelection := newSelection(c)
			_, ofServers := servers(c)
			return slices.Concat(ofSelection, ofServers)
		},
		Check: func(ctx context.Context, t connect.Task) []connect.Problem {
			return check(ctx, t, func(c *connection) error {
				s := source{c.client}
				if err := checkVersion(c.client.ConnectedServerVersion()); err != nil {
					return connect.Problem{Key: "url", Message: err.Error()}
				}
				if _, err := s.names(ctx); err != nil {
					return connect.Problem{Key: "url", Message: err.Error()}
				}
				return nil
			})
		},
		Tasks:  func(_ connect.Config, limit int) int { return limit },
		Source: func(t connect.Task) connect.Source { return &mirrorTask{task: t} },
	}
}

// checkVersion rejects a server that would ignore next_by_subj, and so make a deleted message look like the end of its stream.
func checkVersion(version string) error {
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err == nil && (major > 2 || major == 2 && minor >= 10) {
		return nil
	}
	return fmt.Errorf("the server has version %.40q, and a mirror needs nats-server 2.10 or later", version)
}

// selection holds the streams and consumers to mirror. A nil expression matches nothing.
type selection struct {
	listed                       []string
	streams, excluded            *regexp.Regexp
	consumers, consumersExcluded *regexp.Regexp
}

func newSelection(c connect.Config) (s selection, problems []connect.Problem) {
	whole := func(key, text string) *regexp.Regexp {
		if text == "" {
			return nil
		}
		re, err := new(pattern.Budget).Whole(text)
		if err != nil {
			problems = append(problems, connect.Problem{Key: key, Message: err.Error()})
		}
		return re
	}
	streams := c[keyStreams]
	if s.listed = c.List(keyListed); len(s.listed) == 0 && streams == "" {
		streams = ".*"
	} else if len(s.listed) > 0 && streams != "" {
		problems = connect.Problemf(keyListed, "excludes %s: set one of them", keyStreams)
	}
	s.streams, s.excluded = whole(keyStreams, streams), whole(keyExclude, c[keyExclude])
	s.consumers, s.consumersExcluded = whole(keyConsumers, c[keyConsumers]), whole(keyExcludeConsumer, c[keyExcludeConsumer])
	if i := slices.IndexFunc(s.listed, func(name string) bool { return !validStream(name) }); i >= 0 {
		problems = append(problems, connect.Problemf(keyListed, "%.100q is no name of a stream; a pattern belongs into %s", s.listed[i],
			keyStreams)...)
	}
	return s, problems
}

func validStream(name string) bool {
	return validSubject(name, false) && !strings.ContainsAny(name, `.*>/\`)
}

func matches(re *regexp.Regexp, name string) bool { return re != nil && re.MatchString(name) }

func (s selection) hasStream(name string) bool {
	return slices.Contains(s.listed, name) || matches(s.streams, name) && !matches(s.excluded, name)
}

func (s selection) hasConsumer(name string) bool {
	return matches(s.consumers, name) && !matches(s.consumersExcluded, name)
}

// site is both systems, as one task attempt or one request sees them. It is read-only once it is connected.
type site struct {
	selection
	task   connect.Task
	target mirror.Target
	source source
	stored map[string]connect.Position
	copied map[string][]connect.Position // the marks of consumers in stored, by stream
}

func newSite(t connect.Task, stored connect.Resume) (*site, error) {
	chosen, problems := newSelection(t.Config)
	if problems != nil {
		return nil, connect.Fatal(problems[0])
	}
	provider, ok := t.Cluster.(mirror.Provider)
	if !ok {
		return nil, connect.Fatal(errors.New("a mirror has no preview; run `millstream mirror add --dry-run`"))
	}
	s := &site{selection: chosen, task: t, target: provider.MirrorTarget(), stored: stored.Positions, copied: map[string][]connect.Position{}}
	for where, p := range s.stored {
		if rest, isMark := strings.CutPrefix(where, consumerMark); isMark {
			name, _, _ := strings.Cut(rest, "/")
			s.copied[name] = append(s.copied[name], p)
		}
	}
	return s, nil
}

// connect returns a context that ends with the connection, and has the reason as its cause.
func (s *site) connect(ctx context.Context, c *connection) (context.Context, context.CancelCauseFunc, error) {
	connected, end := context.WithCancelCause(ctx)
	err := c.open(connected, s.task, end)
	if err == nil {
		s.source, err = source{c.client}, checkVersion(c.client.ConnectedServerVersion())
	}
	if err != nil {
		end(err)
	}
	return connected, end, err
}

// owns reports whether this mirror has created a topic.
func (s *site) owns(t mirror.Topic) bool {
	return t.Origin.Mirror == s.task.Connector && t.Origin.Cluster == mirror.FromJetStream
}

func (s *site) topics() []mirror.Topic {
	return slices.DeleteFunc(s.target.Logs.Topics(), func(t mirror.Topic) bool { return !s.owns(t) })
}
