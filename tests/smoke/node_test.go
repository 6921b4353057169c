package smoke

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/tests/harness"
)

// node is the real binary with all of its listeners, and a gRPC client of it. An error in one of its methods ends the test.
type node struct {
	*harness.Server
	t      *testing.T
	ctx    context.Context
	client *client.Client
}

func startNode(t *testing.T, options ...string) node {
	t.Parallel()
	server := harness.StartServer(t, t.TempDir(), append(options, "--postgres-listen", "127.0.0.1:0")...)
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	c, err := remote.Dial(ctx, server.GRPC())
	n := node{Server: server, t: t, ctx: ctx, client: c}
	n.ok(err)
	t.Cleanup(func() { _ = c.Close() })
	return n
}

func (n node) ok(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n node) equal(what, got, want string) {
	n.t.Helper()
	if got != want {
		n.t.Errorf("%s:\n got %s\nwant %s", what, got, want)
	}
}

// createTopic creates a topic of one partition, so that its records have one order.
func (n node) createTopic(name string) {
	n.t.Helper()
	_, err := n.client.CreateTopic(n.ctx, client.NewTopic{Name: name, Partitions: 1})
	n.ok(err)
}

// consume waits for count committed records of a topic, and returns their values with spaces between them.
func (n node) consume(topic string, count int) string {
	n.t.Helper()
	consumer := n.client.Consumer(client.ReadCommitted)
	defer consumer.Close()
	n.ok(consumer.Assign(n.ctx, topic, client.FromEarliest()))
	var values []string
	for len(values) < count {
		records, err := consumer.Poll(n.ctx)
		n.ok(err)
		for _, r := range records {
			values = append(values, string(r.Value))
		}
	}
	return strings.Join(values, " ")
}

// request makes an HTTP request that must succeed, and returns the body of the response.
func (n node) request(method, path, mediaType, body string) string {
	n.t.Helper()
	request, err := http.NewRequestWithContext(n.ctx, method, "http://"+n.HTTP()+path, strings.NewReader(body))
	n.ok(err)
	request.Header.Set("Content-Type", mediaType)
	request.Header.Set("Accept", mediaType)
	response, err := http.DefaultClient.Do(request)
	n.ok(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	n.ok(err)
	if response.StatusCode >= http.StatusMultipleChoices {
		n.t.Fatalf("%s %s: %s: %s", method, path, response.Status, text)
	}
	return strings.TrimSpace(string(text))
}

// sql runs a statement over the PostgreSQL protocol, and returns its rows as [[a b] [c d]].
func (n node) sql(statement string) string {
	n.t.Helper()
	conn, err := pgconn.Connect(n.ctx, "postgres://smoke@"+n.Postgres()+"/smoke?sslmode=disable")
	n.ok(err)
	defer func() { _ = conn.Close(n.ctx) }()
	result := conn.ExecParams(n.ctx, statement, nil, nil, nil, nil).Read()
	n.ok(result.Err)
	return fmt.Sprintf("%s", result.Rows)
}

// awaitRows repeats a query until it has these rows.
func (n node) awaitRows(query, want string) {
	n.t.Helper()
	var got strings.Builder // a pointer to it shows the last result in the message
	harness.Await(n.t, limit, func() bool {
		got.Reset()
		got.WriteString(n.sql(query))
		return got.String() == want
	}, "%s to return %s; it returns %s", query, want, &got)
}
