package http

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	nethttp "net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	cursorWhere = "cursor"
	readBytes   = 1 << 20
	readRecords = 4096
	readWait    = 200 * time.Millisecond
)

// Source returns the plugin http-source, which polls a URL and converts its responses to records.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "http-source", Doc: "Polls a URL for JSON, page by page.", KeyConverter: "string",
		Keys: slices.Concat([]connect.Key{{Name: "url", Required: true, Doc: "the URL to poll with GET"}}, documentKeys(), []connect.Key{
			{Name: "format", Default: "json", Choices: []string{"json", "lines"}, Doc: "a response is one JSON value, or one value per line"},
			{Name: "poll.interval.ms", Type: connect.Duration, Default: "1m", Min: 1, Doc: "the wait when there is no next page"},
			{Name: "cursor.mode", Default: noCursor, Choices: []string{noCursor, fromRecord, fromAnswer, fromLink},
				Doc: "where the next page is named: in the last record, in the response, or as a link"},
			{Name: "cursor.pointer", Doc: "a JSON pointer to the cursor in the record or response; if not set, links come from the Link header"},
			{Name: "cursor.parameter", Doc: "the parameter of the query that the cursor is sent in"},
			{Name: "skip.unchanged", Type: connect.Bool, Default: "false", Doc: "without a cursor, skip records that the previous response had"},
		}, web.Keys()),
		Validate: validateSource, Check: checkSource, Writes: writesTopic,
		CheckOffset: func(given connect.Config, was, to connect.Position) error {
			switch {
			case cmp.Or(given["cursor.mode"], noCursor) != noCursor:
				return history.CheckCounted(was, to, "set the note to the cursor that the next request should have")
			case was.Where != "" || to.Note != "":
				return history.ErrNoOffsets
			}
			return nil
		},
		Source: func(t connect.Task) connect.Source { return &source{poller: poller{task: t}} },
	}
}

func validateSource(c connect.Config) []connect.Problem {
	_, problems := address(c["url"])
	problems = slices.Concat(problems, web.Validate(c), pointerProblems(c, "records.pointer", "key.pointer", "cursor.pointer"))
	problem := func(is bool, key, message string) {
		if is {
			problems = append(problems, connect.Problem{Key: key, Message: message})
		}
	}
	mode, lines := c["cursor.mode"], c["format"] == "lines"
	byValue := mode == fromRecord || mode == fromAnswer
	for _, key := range []string{"cursor.pointer", "cursor.parameter"} {
		problem(byValue && c[key] == "", key, "is needed with cursor.mode "+mode)
		problem(!byValue && c[key] != "" && (mode == noCursor || key == "cursor.parameter"), key, "has no use with cursor.mode "+mode)
	}
	problem(lines && c["records.pointer"] != "", "records.pointer", "has no use with format lines, where each line is a record")
	problem(lines && mode != fromRecord && c["cursor.pointer"] != "", "cursor.mode", "has to be record for a cursor in format lines")
	return problems
}

func checkSource(ctx context.Context, t connect.Task) []connect.Problem {
	p := poller{task: t}
	err := p.open()
	defer p.client.Close()
	if err == nil {
		_, _, err = p.fetch(ctx)
	}
	if err != nil {
		return connect.Problemf("url", "%v", err)
	}
	return nil
}

// page holds the new records of one response.
type page struct {
	documents    []document
	sizes        []int  // of each, in bytes
	before, next string // the cursor that was sent, and the one after all of it
	err          error
}

// poller requests one page after another.
type poller struct {
	task   connect.Task
	client *web.Client
	base   *url.URL
	cursor string
	known  map[[sha256.Size]byte]int // how often the last response had each record that may be repeated
}

func (p *poller) open() error {
	var problems []connect.Problem
	if p.base, problems = address(p.task.Config["url"]); problems == nil {
		p.client, problems = web.New(p.task)
	}
	if problems != nil {
		return connect.Fatal(problems[0])
	}
	return nil
}

// run returns when ctx ends, or after a page with an error.
func (p *poller) run(ctx context.Context, pages chan<- page) {
	for {
		got, delay, err := p.fetch(ctx)
		got.err = err
		if err != nil && backoff.Sleep(ctx, delay) != nil {
			return
		}
		select {
		case pages <- got:
		case <-ctx.Done():
			return
		}
		// Some servers always name a next page, also after an empty one.
		idle := got.next == got.before || len(got.documents) == 0
		if err != nil || idle && backoff.Sleep(ctx, p.task.Config.Duration("poll.interval.ms")) != nil {
			return
		}
	}
}

// fetch requests the page at the cursor. If the server rejects the request, it also returns the delay that the server asks for.
func (p *poller) fetch(ctx context.Context) (_ page, pause time.Duration, err error) {
	c, at := p.task.Config, p.base.String()
	switch mode := c["cursor.mode"]; {
	case p.cursor == "" || mode == noCursor:
	case mode == fromLink:
		if at, err = linkAddress(p.base, p.cursor); err != nil {
			return page{}, 0, connect.Fatal(err)
		}
	default:
		at = withParameter(p.base, c["cursor.parameter"], p.cursor)
	}
	a, err := p.client.Do(ctx, nethttp.MethodGet, at, nethttp.Header{"Accept": {"application/json, application/x-ndjson, */*;q=0.1"}}, nil)
	if err != nil {
		return page{}, 0, err
	}
	if !a.OK() {
		return page{}, retryAfter(a, p.task.Now()), statusError(a)
	}
	whole, all, err := parseAnswer(c, a)
	next := ""
	if err == nil {
		next, err = p.nextCursor(at, a, whole, all)
	}
	if err == nil && len(next) > maxURLBytes {
		err = fmt.Errorf("its cursor has more than %d bytes", maxURLBytes)
	}
	if err != nil {
		return page{}, 0, fmt.Errorf("the response is rejected: %w", err)
	}
	return p.advance(all, cmp.Or(next, p.cursor)), 0, nil
}

func parseAnswer(c connect.Config, a web.Response) (whole any, all []document, err error) {
	body, err := inUTF8(a.Body, a.Header.Get("Content-Type"))
	switch {
	case err != nil || len(bytes.TrimSpace(body)) == 0:
	case c["format"] == "lines":
		all, err = documentLines(body)
	default:
		if whole, err = data.ParseJSON(body); err != nil {
			return nil, nil, fmt.Errorf("it is not JSON (format lines takes one value a line): %w", err)
		}
		all, err = documentsIn(whole, c["records.pointer"])
	}
	return whole, all, err
}

// nextCursor returns "" if the response has no cursor.
func (p *poller) nextCursor(asked string, a web.Response, whole any, all []document) (string, error) {
	switch pointer := p.task.Config["cursor.pointer"]; p.task.Config["cursor.mode"] {
	case fromAnswer:
		return textAt(whole, pointer), nil
	case fromLink:
		link := nextLink(a)
		if pointer != "" {
			link = textAt(whole, pointer)
		}
		if link != "" {
			return linkCursor(p.base, asked, link)
		}
	case fromRecord:
		for _, d := range slices.Backward(all) {
			if cursor := textAt(d.tree, pointer); cursor != "" {
				return cursor, nil
			}
		}
		if slices.ContainsFunc(all, func(d document) bool { return d.bad == nil }) {
			return "", errors.New("none of its records has a value at cursor.pointer")
		}
	}
	return "", nil
}

// advance moves the cursor and drops duplicates. The last page is requested repeatedly, and a server may include the record at
// the cursor.
func (p *poller) advance(all []document, next string) page {
	c := p.task.Config
	got, known := page{before: p.cursor, next: next}, map[[sha256.Size]byte]int{}
	var text []byte
	for _, d := range all {
		text = data.AppendJSON(text[:0], data.Value{Tree: d.tree})
		sum := sha256.Sum256(text)
		switch mode := c["cursor.mode"]; {
		case mode == noCursor && !c.Bool("skip.unchanged"):
		case next == p.cursor, mode == fromRecord && textAt(d.tree, c["cursor.pointer"]) == next:
			known[sum]++
		}
		if p.known[sum] > 0 {
			p.known[sum]--
			continue
		}
		got.documents, got.sizes = append(got.documents, d), append(got.sizes, len(text))
	}
	p.cursor, p.known = next, known
	return got
}

// source passes on the pages of a poller, which has its own goroutine because a response may take longer than a Read may block.
type source struct {
	poller  poller
	pages   chan page
	stop    context.CancelFunc
	polling sync.WaitGroup

	rest page // the unread part of the last page
	at   connect.Mark
}

// Open implements connect.Source.
func (s *source) Open(ctx context.Context, from connect.Resume) error {
	if err := s.poller.open(); err != nil {
		return err
	}
	last := from.Positions[cursorWhere]
	s.at, s.poller.cursor, s.pages = last.At, last.Note, make(chan page)
	ctx, s.stop = context.WithCancel(ctx)
	s.polling.Go(func() { s.poller.run(ctx, s.pages) })
	return nil
}

// Read implements connect.Source.
func (s *source) Read(ctx context.Context) (records []connect.Record, err error) {
	if len(s.rest.documents) == 0 {
		t := time.NewTimer(readWait)
		defer t.Stop()
		select {
		case s.rest = <-s.pages:
		case <-t.C:
			return nil, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if s.rest.err != nil {
			return nil, s.rest.err
		}
		if len(s.rest.documents) == 0 && s.rest.next != s.rest.before {
			return []connect.Record{{Position: s.position()}}, nil
		}
	}
	for size := 0; len(s.rest.documents) > 0 && size < readBytes && len(records) < readRecords; {
		r := s.rest.documents[0].record(s.poller.task.Config)
		size += s.rest.sizes[0]
		s.rest.documents, s.rest.sizes = s.rest.documents[1:], s.rest.sizes[1:]
		r.Position = s.position()
		records = append(records, r)
	}
	return records, nil
}

// position returns the next source offset. It keeps the page's own cursor until the whole page is read.
func (s *source) position() connect.Position {
	s.at[0]++
	if len(s.rest.documents) > 0 {
		return connect.Position{Where: cursorWhere, At: s.at, Note: s.rest.before}
	}
	return connect.Position{Where: cursorWhere, At: s.at, Note: s.rest.next}
}

// Acked implements connect.Source. Nothing is sent to the server.
func (s *source) Acked(context.Context, []connect.Position) error { return nil }

// Close implements connect.Source.
func (s *source) Close() error {
	if s.stop != nil {
		s.stop()
	}
	s.polling.Wait()
	s.poller.client.Close()
	return nil
}
