package opensearch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
)

// requestBytes is the size at which a request is sent. Small hosted servers accept 10 MiB.
const requestBytes = 5 << 20

// Sink returns the plugin opensearch-sink, which stores records as documents in OpenSearch or Elasticsearch.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "opensearch-sink", Aliases: []string{"elasticsearch-sink", confluentClass},
		Foreign: foreign(), Adapt: adapt, Warn: warn,
		Doc: "Keeps records as documents in OpenSearch or Elasticsearch.", Guarantee: connect.ExactlyOnce,
		GuaranteeOf: func(c connect.Config) connect.Guarantee {
			if c["write.method"] == "index" || c["write.method"] == "upsert" {
				return connect.AtLeastOnce
			}
			return connect.ExactlyOnce
		},
		Keys: append([]connect.Key{
			{Name: "connection.url", Type: connect.List, Required: true, Doc: "servers of one cluster, such as http://localhost:9200"},
			{Name: "index.name.format", Default: "${topic}", Doc: "an index, an alias or a data stream; ${topic} stands for the topic"},
			{Name: "key.ignore", Type: connect.Bool, Default: "false", Doc: "each record is a document of its own, whatever its key"},
			{Name: "topic.key.ignore", Type: connect.List, Doc: "topics for which key.ignore is true"},
			{Name: "unwrap", Type: connect.Bool, Default: "true", Doc: "for a change event, the document is the new row, not the envelope"},
			{Name: "schema.ignore", Type: connect.Bool, Default: "false", Doc: "dates and times are numbers, not ISO text"},
			{
				Name: "behavior.on.malformed.documents", Choices: []string{"fail", "warn", "ignore"},
				Doc: "fail makes none the default of errors.tolerance; with the others a record that is rejected is a dead letter",
			},
			{Name: "drop.invalid.message", Type: connect.Bool, Doc: "true makes warn the default of behavior.on.malformed.documents"},
			{
				Name: "behavior.on.null.values", Default: "delete", Choices: []string{"delete", "ignore", "fail"},
				Doc: "how to handle a tombstone or a deleted row",
			},
			{
				Name: "write.method", Default: "versioned", Choices: []string{"versioned", "index", "create", "insert", "upsert"},
				Doc: "which record of an ID wins: the newest (also insert), the last written, the first, or all, merged",
			},
			messages.OffsetConflictKey(),
		}, web.Keys()...),
		Validate: func(c connect.Config) []connect.Problem {
			_, problems := servers(c)
			return append(problems, web.Validate(c)...)
		},
		Check: check,
		Sink:  func(t connect.Task) connect.Sink { return &sink{task: t} },
	}
}

func servers(c connect.Config) (all []*url.URL, problems []connect.Problem) {
	for _, text := range c.List("connection.url") {
		u, err := web.ParseURL(text)
		if err != nil {
			return nil, connect.Problemf("connection.url", "%v", err)
		}
		if u.User != nil || u.RawQuery != "" {
			return nil, connect.Problemf("connection.url", "takes no user and no query, since it is shown: use username and password")
		}
		all = append(all, u)
	}
	if all == nil {
		return nil, connect.Problemf("connection.url", "needs a server, such as http://localhost:9200")
	}
	return all, nil
}

func check(ctx context.Context, t connect.Task) []connect.Problem {
	s := &sink{task: t}
	defer func() { _ = s.Close() }()
	err := s.Open(ctx, nil)
	if p, ok := errors.AsType[connect.Problem](err); ok {
		return []connect.Problem{p}
	}
	if err != nil {
		return connect.Problemf("connection.url", "%v", err)
	}
	return nil
}

type sink struct {
	history.Branches
	messages.Rewrites
	task    connect.Task
	client  *web.Client
	server  string // its URL, without a slash at the end
	actions actions

	batch []action
	body  []byte

	topicIDs     map[string]string
	recent       recent
	waiting      map[target]waiting
	waitingBytes int
	calls        int // of Held
	overwritten  int64
	outdated     int64
	losses       messages.Losses
}

// Open uses the first server that responds. Each task starts with a different one.
func (s *sink) Open(ctx context.Context, parts []connect.Partition) (err error) {
	c := s.task.Config
	s.actions, s.waiting, s.topicIDs = newActions(c), map[target]waiting{}, map[string]string{}
	for _, p := range parts {
		s.topicID(p.Topic)
	}
	all, problems := servers(c)
	if problems == nil {
		s.client, problems = web.New(s.task)
	}
	if problems != nil {
		return connect.Fatal(problems[0])
	}
	for i := range all {
		u := all[(s.task.Number+i)%len(all)]
		if err = s.ping(ctx, u); err == nil {
			s.server = strings.TrimSuffix(u.JoinPath("_bulk").String(), "/_bulk")
			break
		}
	}
	return err
}

func (s *sink) ping(ctx context.Context, u *url.URL) error {
	a, err := s.client.Do(ctx, http.MethodGet, u.String(), nil, nil)
	var said struct{ Version struct{ Number string } }
	switch {
	case err != nil:
		return err
	case a.Status == http.StatusForbidden: // a user who may write need not be allowed to query the cluster
	case !a.OK():
		return failure(a)
	case json.Unmarshal(a.Body, &said) != nil || said.Version.Number == "":
		return errForeign
	}
	return nil
}

func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	var refused connect.Refused
	s.batch, s.actions.documents = s.batch[:0], s.actions.documents[:0]
	for i := range records {
		r := &records[i]
		switch a, err := s.actions.of(r, s.Suffix(r.Place)); {
		case errors.Is(err, errTruncation):
			s.losses.Add(s.task.Now(), "truncated "+r.Topic, fmt.Sprintf("the table of topic %s has been truncated, and index %s keeps "+
				"its documents: delete those that are gone", r.Topic, s.actions.index))
		case err != nil:
			refused = append(refused, connect.Refusal{Index: i, Err: err})
		case a.verb == "":
		case a.keyed && a.version != noVersion && s.recent.outdated(a.target, r):
			s.outdated++
			s.losses.Add(s.task.Now(), "outdated "+r.Topic, fmt.Sprintf("the record at offset %d of %s/%d was not written, since another "+
				"partition had a later record with its id; outdated_records counts such records: keep each key in one partition",
				r.Place.Offset, r.Place.Topic, r.Place.Number))
		default:
			a.number = i
			s.batch = append(s.batch, a)
		}
	}
	more, err := s.sendAll(ctx, s.batch)
	if err == nil && s.waitingBytes > maxWaitingBytes {
		err = s.overwrite(ctx, 0)
	}
	if err != nil {
		return err
	}
	return messages.Refusals(append(refused, more...))
}

func (s *sink) sendAll(ctx context.Context, actions []action) (refused connect.Refused, err error) {
	for len(actions) > 0 {
		count := 0
		for s.body = s.body[:0]; count < len(actions) && len(s.body) < requestBytes; count++ {
			s.body = actions[count].appendTo(s.body)
		}
		more, err := s.send(ctx, actions[:count])
		if err != nil {
			return nil, err
		}
		refused, actions = append(refused, more...), actions[count:]
	}
	return refused, nil
}

// send posts s.body, which has these actions.
func (s *sink) send(ctx context.Context, actions []action) (refused connect.Refused, err error) {
	answer, err := s.client.Do(ctx, http.MethodPost, s.server+"/_bulk?"+wanted, http.Header{"Content-Type": {"application/x-ndjson"}}, s.body)
	if err != nil {
		return nil, err
	}
	results, err := items(answer, len(actions))
	if err != nil {
		return nil, err
	}
	var taken []action
	for i, it := range results {
		a, conflict := &actions[i], it.Error.Type == "version_conflict_engine_exception" &&
			(s.actions.method != "upsert" || actions[i].verb == "create")
		if a.byPlace && it.Status == http.StatusOK { // a new document has status 201
			s.losses.AddReplaced(s.task, "index "+a.index) // another write.method gave it a lower version
		}
		switch deletes := a.verb == "delete"; {
		case it.Status/100 == 2, it.Status == http.StatusNotFound && deletes:
			s.supersede(a.target)
		case conflict && a.byPlace:
			a.takenIn = cmp.Or(it.Error.Index, a.index)
			taken = append(taken, *a)
		case conflict && a.keyed && s.actions.method == "versioned":
			s.postpone(*a, it.Error.Reason)
		case conflict:
		case it.Status == http.StatusBadRequest && it.Error.isDocuments():
			refused = append(refused, connect.Refusal{Index: a.number, Err: it.Error.refusal()})
		case deletes && s.actions.method == "create" && strings.HasPrefix(it.Error.Reason, onlyCreate):
			refused = append(refused, connect.Refusal{Index: a.number, Err: errDataStream})
		default:
			return nil, fmt.Errorf("the server cannot take a document now: status %d, %s", it.Status, it.Error.shown())
		}
	}
	others, err := s.notRepeats(ctx, taken)
	if err != nil {
		return nil, err
	}
	more, err := s.sendAll(ctx, others)
	return append(refused, more...), err
}

func (s *sink) Figures() map[string]int64 {
	return map[string]int64{"waiting_records": int64(len(s.waiting)), "overwritten_documents": s.overwritten, "outdated_records": s.outdated}
}

func (s *sink) Warnings() []string { return s.losses.Warnings(s.task.Now()) }

// ReportTo implements history.Reporter.
func (s *sink) ReportTo(keep func(subject, warning string)) { s.losses.Keep = keep }

func (s *sink) Close() error {
	s.client.Close()
	return nil
}
