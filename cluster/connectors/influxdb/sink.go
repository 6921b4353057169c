package influxdb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/series"
	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/topology/connect"
)

// requestBytes is the size at which a request is sent. Servers accept 25 MB by default.
const requestBytes = 4 << 20

// Sink returns the plugin influxdb-sink, which writes records to InfluxDB as points.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "influxdb-sink", Doc: "Writes records to InfluxDB as points.", Guarantee: connect.AtLeastOnce,
		Keys: slices.Concat([]connect.Key{
			{Name: "influxdb.url", Required: true, Doc: "the server, such as http://localhost:8086"},
			{Name: "influxdb.db", Doc: "the database, for version 1 of the API"},
			{Name: "influxdb.retention.policy", Doc: "the retention policy of influxdb.db, instead of its default"},
			{Name: "influxdb.bucket", Doc: "the bucket, for version 2 of the API"},
			{Name: "influxdb.org", Doc: "the organization of influxdb.bucket"},
			{
				Name: "whole.numbers", Default: "auto", Choices: []string{"auto", "integer", "float"},
				Doc: "the InfluxDB type of integers; auto is integer with a schema, and float without",
			},
		}, series.Keys(), web.Keys()),
		Validate: validate, Check: check,
		Sink: func(t connect.Task) connect.Sink { return &sink{task: t} },
	}
}

func validate(c connect.Config) []connect.Problem {
	problems := append(web.Validate(c), series.Validate(c)...)
	refuse := func(key, message string) { problems = append(problems, connect.Problem{Key: key, Message: message}) }
	if u, err := web.ParseURL(c["influxdb.url"]); err != nil {
		refuse("influxdb.url", err.Error())
	} else if u.User != nil || u.RawQuery != "" {
		refuse("influxdb.url", "takes no user and no query, since it is shown: use username and password, or token")
	}
	switch db, bucket := c["influxdb.db"] != "", c["influxdb.bucket"] != ""; {
	case db == bucket:
		refuse("influxdb.db", "is needed for InfluxDB 1, and influxdb.bucket for later ones: give one of them")
	case db && c["influxdb.org"] != "":
		refuse("influxdb.org", "goes with influxdb.bucket only")
	case bucket && c["influxdb.retention.policy"] != "":
		refuse("influxdb.retention.policy", "goes with influxdb.db only")
	}
	return problems
}

// check sends a write without points, which needs the same permissions as a real write.
func check(ctx context.Context, t connect.Task) []connect.Problem {
	s := &sink{task: t}
	defer func() { _ = s.Close() }()
	err := s.Open(ctx, nil)
	if err == nil {
		err = s.send(ctx, nil)
	}
	if p, ok := errors.AsType[connect.Problem](err); ok {
		return []connect.Problem{p}
	}
	if err != nil && !errors.Is(err, connect.ErrUnfit) {
		return connect.Problemf("influxdb.url", "%v", err)
	}
	return nil
}

type sink struct {
	series.Lines

	task    connect.Task
	client  *web.Client
	address string
}

func (s *sink) Open(context.Context, []connect.Partition) error {
	c := s.task.Config
	u, err := web.ParseURL(c["influxdb.url"])
	if err != nil {
		return connect.Fatal(connect.Problem{Key: "influxdb.url", Message: err.Error()})
	}
	query, path := url.Values{}, "write"
	for name, key := range map[string]string{"db": "db", "rp": "retention.policy", "bucket": "bucket", "org": "org"} {
		if value := c["influxdb."+key]; value != "" {
			query.Set(name, value)
		}
	}
	if query.Has("bucket") {
		path = "api/v2/write"
	}
	u = u.JoinPath(path)
	u.RawQuery = query.Encode()
	s.address, s.Lines = u.String(), series.Lines{Points: series.New(c), Append: s.add, Send: s.send, SendBytes: requestBytes}
	var problems []connect.Problem
	if s.client, problems = web.New(s.task); problems != nil {
		return connect.Fatal(problems[0])
	}
	return nil
}

func (s *sink) add(dst []byte, p series.Point, r *connect.Record) ([]byte, error) {
	if s.task.Config["time.field"] == "" {
		// A point replaces another with the same series and time, and many records share a millisecond. Their partitions and
		// offsets make the times distinct.
		const spread = 65_537
		p.Time = p.Time.Add(time.Duration((int64(r.Place.Offset) + spread*int64(r.Place.Number)) % int64(time.Millisecond)))
	}
	return appendLine(dst, p, s.task.Config["whole.numbers"])
}

func (s *sink) send(ctx context.Context, lines []byte) error {
	a, err := s.client.Do(ctx, http.MethodPost, s.address, http.Header{"Content-Type": {"text/plain; charset=utf-8"}}, lines)
	if err != nil || a.Status == http.StatusNoContent {
		return err
	}
	var said struct{ Error, Message string }
	_ = json.Unmarshal(a.Body, &said) // a proxy responds in another format
	return s.failure(a.Status, said.Error+said.Message)
}

// aboutPoints lists phrases in the servers' errors that blame a point, the most specific first.
var aboutPoints = []string{
	"field type conflict", "invalid column type", "beyond retention policy", "max-values-per-tag", "max-series-per-database",
	"unable to parse", "parsing failed", "partial write", "requires points", "incoming write was empty",
}

var conflict = regexp.MustCompile(`input field ".{0,200}?" on measurement ".{0,200}?" is type \w+, already exists as type \w+`)

func (s *sink) failure(status int, said string) error {
	at := slices.IndexFunc(aboutPoints, func(words string) bool { return strings.Contains(said, words) })
	switch {
	case status == http.StatusRequestEntityTooLarge:
		return connect.Unfit(errors.New("InfluxDB takes no request of this size"))
	case at >= 0 && (status == http.StatusBadRequest || status == http.StatusUnprocessableEntity):
		// The other points are written, and writing them again does no harm.
		if found := conflict.FindString(said); found != "" {
			return connect.Unfit(fmt.Errorf("InfluxDB rejects it: %q; look at whole.numbers, or cast the field", found))
		}
		return connect.Unfit(fmt.Errorf("InfluxDB rejects it: %s", aboutPoints[at]))
	case at >= 0:
		said = aboutPoints[at]
	case status/100 == 2:
		said = "that is not how InfluxDB answers a write"
	}
	key, c := "influxdb.url", s.task.Config
	switch denied := status == http.StatusUnauthorized || status == http.StatusForbidden; {
	case denied && c["influxdb.bucket"] != "":
		key = "token"
	case denied:
		key = "username"
	case status == http.StatusNotFound && said != "" && c["influxdb.bucket"] != "":
		key = "influxdb.bucket"
	case status == http.StatusNotFound && said != "":
		key = "influxdb.db"
	}
	return connect.Problem{Key: key, Message: fmt.Sprintf("the server answers with status %d: %.300q", status, said)}
}

func (s *sink) Close() error {
	s.client.Close()
	return nil
}
