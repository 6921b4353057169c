package api

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// maxSearches bounds concurrent searches for the newest lines, each of which may hold a page from every node. Further ones wait.
const maxSearches = 16

// followInterval is how long a follower waits before it polls the nodes again.
const followInterval = 500 * time.Millisecond

var theCluster = access.Resource{Kind: access.Cluster, Name: access.ClusterName}

// application is the resource that stands for an application in ACLs, as in package security.
func application(name string) access.Resource {
	return access.Resource{Kind: access.Topic, Name: name + "-"}
}

// logReader serves one request for log lines.
type logReader struct {
	o       Options
	c       *router.Call
	request logRequest
	silent  map[record.MemberID]bool // nodes that were reported as not responding, and have not responded since
}

// round is the merged responses of all nodes to one request.
type round struct {
	lines, warnings []logbuffer.Line
	cursors         map[record.MemberID]logbuffer.Cursor
	cut             bool     // a node has more lines
	hidden          []string // applications that were searched, and that the caller may not see
}

func (rs *routes) logs(c *router.Call) error {
	q, err := parseLogRequest(c.URL.Query(), rs.Now())
	if err != nil {
		return err
	}
	r := &logReader{o: rs.Options, c: c, request: q, silent: map[record.MemberID]bool{}}
	got, err := r.newest(rs.searches)
	if err != nil {
		return err
	}
	out, err := c.Lines()
	if err != nil {
		return err
	}
	r.request.Cursors, r.request.Lines = map[record.MemberID]logbuffer.Cursor{}, maxLines
	for {
		if err := r.send(out, got); err != nil || !c.Flag("follow") {
			return err
		}
		if !got.cut {
			_ = backoff.Sleep(c.Context(), followInterval) // the next request reports a canceled context
		}
		if got, err = r.ask(); err != nil {
			return err
		}
	}
}

// newest returns the last lines of all nodes together. It takes a slot in searches, because the router's limit on streaming
// responses applies only later.
func (r *logReader) newest(searches chan struct{}) (round, error) {
	select {
	case searches <- struct{}{}:
		defer func() { <-searches }()
	case <-r.c.Context().Done():
		return round{}, r.c.Context().Err()
	}
	got, err := r.ask()
	if err == nil && got.cut && len(got.hidden) > 0 { // hidden lines may have filled the page
		r.request.Hidden = got.hidden
		got, err = r.ask()
		r.request.Hidden = nil
	}
	got.lines = got.lines[max(0, len(got.lines)-r.request.Lines):]
	return got, err
}

// authorize sets in the request which sources the caller may read now, and rejects a request for a source that it may not. The
// lines of connectors need Alter on the cluster.
func (r *logReader) authorize() error {
	c, q := r.c, &r.request
	switch {
	case q.Only == "":
		may := c.Port.Operations(c.Who, theCluster)
		q.Own, q.Apps, q.Connectors = may.Has(access.Describe), true, may.Has(access.Alter)
		q.Audit = c.Port.Operations(c.Who, access.Resource{Kind: access.Topic, Name: r.o.AuditTopic}).Has(access.Read)
		return nil
	case c.URL.Query().Get("app") != "":
		q.Apps = true
		return c.Port.Authorize(c.Who, access.Describe, application(q.Only))
	}
	q.Connectors = true
	return c.Need(access.Alter)
}

// poll sends the request to all nodes once.
func (r *logReader) ask() (round, error) {
	if err := r.authorize(); err != nil {
		return round{}, err
	}
	asked, err := json.Marshal(r.request)
	if err != nil {
		return round{}, err
	}
	ctx, cancel := context.WithTimeout(r.c.Context(), fanout.DefaultTimeout)
	defer cancel()
	responses := r.o.Logs(ctx, asked)
	if err := r.c.Context().Err(); err != nil {
		return round{}, err
	}
	if id := r.request.Member; id != 0 {
		responses = slices.DeleteFunc(responses, func(a fanout.Response) bool { return a.Member != id })
		if len(responses) == 0 {
			return round{}, fault.New(fault.ResourceNotFound, "the cluster has no node %d", id).WithHint("`millstream cluster ls` has the ids")
		}
	}
	return r.merge(responses), nil
}

func (r *logReader) merge(responses []fanout.Response) round {
	got, visible := round{cursors: map[record.MemberID]logbuffer.Cursor{}}, map[string]bool{}
	for _, a := range responses {
		var p logbuffer.Page
		if a.Err == nil {
			a.Err = json.Unmarshal(a.Report, &p)
		}
		if a.Err != nil {
			got.warnings = append(got.warnings, logbuffer.Line{
				TimeMs: r.o.Now().UnixMilli(), Member: a.Member, Level: slog.LevelWarn, Message: "node did not return its log lines",
				Attrs: map[string]string{"err": a.Err.Error()},
			})
			continue
		}
		for _, name := range p.Apps {
			if _, known := visible[name]; known {
				continue
			}
			visible[name] = r.c.Port.Operations(r.c.Who, application(name)).Has(access.Describe)
			if !visible[name] {
				got.hidden = append(got.hidden, name)
			}
		}
		for _, l := range p.Lines {
			l.Member = a.Member
			if l.App == "" || visible[l.App] {
				got.lines = append(got.lines, l)
			}
		}
		got.cursors[a.Member], got.cut = p.Next, got.cut || p.Cut
	}
	slices.SortStableFunc(got.lines, func(x, y logbuffer.Line) int { return cmp.Compare(x.TimeMs, y.TimeMs) })
	return got
}

// send writes a round to the client, and advances the cursors. A node that keeps failing is reported once.
func (r *logReader) send(out *router.Stream, got round) error {
	for id, at := range got.cursors {
		r.request.Cursors[id], r.silent[id] = at, false
	}
	for _, w := range got.warnings {
		if !r.silent[w.Member] {
			r.silent[w.Member], got.lines = true, append(got.lines, w)
		}
	}
	for _, l := range got.lines {
		if err := out.Add("", l); err != nil {
			return err
		}
	}
	return out.Flush()
}
