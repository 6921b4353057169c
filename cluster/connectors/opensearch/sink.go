package opensearch

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/topology/connect"
)

// requestBytes is where a request is sent off. Small hosted servers take 10 MiB.
const requestBytes = 5 << 20

// Sink is opensearch-sink.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "opensearch-sink", Aliases: []string{"elasticsearch-sink"},
		Doc: "Keeps records as documents in OpenSearch or Elasticsearch.", Guarantee: connect.ExactlyOnce,
		GuaranteeOf: func(c connect.Config) connect.Guarantee {
			if c["write.method"] == "index" {
				return connect.AtLeastOnce
			}
			return connect.ExactlyOnce
		},
		Keys: append([]connect.Key{
			{Name: "connection.url", Type: connect.List, Required: true, Doc: "servers of one cluster, such as http://localhost:9200"},
			{Name: "index.name.format", Default: "${topic}", Doc: "an index, an alias or a data stream; ${topic} stands for the topic"},
			{Name: "key.ignore", Type: connect.Bool, Default: "false", Doc: "each record is a document of its own, whatever its key"},
			{
				Name: "behavior.on.null.values", Default: "delete", Choices: []string{"delete", "ignore", "fail"},
				Doc: "what a tombstone or a deleted row does",
			},
			{
				Name: "write.method", Default: "versioned", Choices: []string{"versioned", "index", "create"},
				Doc: "of the records of an id, which counts: that with the highest offset, the last that is written, or the first",
			},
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
	task    connect.Task
	client  *web.Client
	address string
	actions actions

	body []byte
	sent []sent
}

// Open takes the first server that answers. Tasks begin with different ones.
func (s *sink) Open(ctx context.Context, _ []connect.Partition) (err error) {
	c := s.task.Config
	s.actions = actions{
		format: c["index.name.format"], method: c["write.method"], onNull: c["behavior.on.null.values"], ignoreKeys: c.Bool("key.ignore"),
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
		if err = s.greet(ctx, u); err == nil {
			s.address = u.JoinPath("_bulk").String() + "?" + wanted
			break
		}
	}
	return err
}

func (s *sink) greet(ctx context.Context, u *url.URL) error {
	a, err := s.client.Do(ctx, http.MethodGet, u.String(), nil, nil)
	var said struct{ Version struct{ Number string } }
	switch {
	case err != nil:
		return err
	case a.Status == http.StatusForbidden: // who may write need not be allowed to ask about the cluster
	case !a.OK():
		return failure(a)
	case json.Unmarshal(a.Body, &said) != nil || said.Version.Number == "":
		return errForeign
	}
	return nil
}

func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	var refused connect.Refused
	s.body, s.sent = s.body[:0], s.sent[:0]
	for i := range records {
		body, deletes, err := s.actions.add(s.body, &records[i])
		if err != nil {
			refused = append(refused, connect.Refusal{Index: i, Err: err})
		} else if len(body) > len(s.body) {
			s.body, s.sent = body, append(s.sent, sent{i, deletes, s.actions.method == "create"})
		}
		if len(s.body) >= requestBytes || len(s.body) > 0 && i == len(records)-1 {
			more, err := s.send(ctx)
			if err != nil {
				return err
			}
			refused = append(refused, more...)
		}
	}
	return messages.Refusals(refused)
}

func (s *sink) send(ctx context.Context) (connect.Refused, error) {
	defer func() { s.body, s.sent = s.body[:0], s.sent[:0] }()
	a, err := s.client.Do(ctx, http.MethodPost, s.address, http.Header{"Content-Type": {"application/x-ndjson"}}, s.body)
	if err != nil {
		return nil, err
	}
	return refusals(a, s.sent)
}

func (s *sink) Close() error {
	s.client.Close()
	return nil
}
