package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

func keys(own ...connect.Key) []connect.Key {
	all := append([]connect.Key{
		{Name: "url", Required: true, Doc: "the server: redis://host:6379, or rediss://host:6379 with TLS"},
		{Name: "database", Type: connect.Int, Default: "0", Doc: "the number of the database"},
	}, own...)
	return append(all, messages.AuthKeys()...)
}

func server(c connect.Config) (messages.Server, []connect.Problem) {
	return messages.ParseServer(c, "url", c["url"],
		messages.Scheme{Name: "redis", Port: "6379"}, messages.Scheme{Name: "rediss", Port: "6379", TLS: true})
}

// connection is an authenticated connection. The zero value can be closed.
type connection struct {
	socket *boundedConn
	client redigo.Conn
}

type command struct {
	name string
	args []any
}

func cmd(name string, args ...any) command { return command{name, args} }

// open's error is a connect.Problem.
func (c *connection) open(ctx context.Context, t connect.Task) error {
	s, problems := server(t.Config)
	if problems != nil {
		return problems[0]
	}
	conn, err := s.Dial(ctx, t)
	if err != nil {
		return connect.Problem{Key: "url", Message: err.Error()}
	}
	c.socket = &boundedConn{Conn: conn}
	c.client = redigo.NewConn(c.socket, messages.Timeout, messages.Timeout)
	if user, password := t.Config["username"], t.Config["password"]; user != "" || password != "" {
		login := cmd("AUTH", password)
		if user != "" {
			login = cmd("AUTH", user, password)
		}
		if _, err := c.do(ctx, login); code(err) != "" { // a server may echo the arguments in its reply
			return connect.Problem{Key: "password", Message: "the server rejects these credentials (" + code(err) + ")"}
		}
	}
	if _, err := c.do(ctx, cmd("PING")); code(err) == "NOAUTH" {
		return connect.Problem{Key: "password", Message: "is needed: the server requires authentication"}
	} else if err != nil && code(err) != "NOPERM" {
		return connect.Problem{Key: "url", Message: fmt.Sprintf("%s does not answer as Redis does: %v", s.Address, err)}
	}
	if n := t.Config.Int("database"); n > 0 {
		if _, err := c.do(ctx, cmd("SELECT", n)); err != nil {
			return connect.Problem{Key: "database", Message: err.Error()}
		}
	}
	return nil
}

// Close ends the connection.
func (c *connection) Close() error {
	if c.socket == nil {
		return nil
	}
	if err := c.socket.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// pipeline sends all commands before it reads the replies. The server's errors are among the replies, as redigo.Error.
func (c *connection) pipeline(ctx context.Context, commands []command) ([]any, error) {
	if len(commands) == 0 {
		return nil, nil
	}
	defer messages.Interrupt(ctx, c.socket)()
	c.socket.total = 0
	for _, next := range commands {
		if err := c.client.Send(next.name, next.args...); err != nil {
			return nil, err
		}
	}
	return redigo.Values(c.client.Do(""))
}

func (c *connection) do(ctx context.Context, one command) (any, error) {
	replies, err := c.pipeline(ctx, []command{one})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", one.name, err)
	}
	if refusal, ok := replies[0].(redigo.Error); ok {
		return nil, explained(one.name, refusal)
	}
	return replies[0], nil
}

func explained(name string, refusal redigo.Error) error {
	if c := code(refusal); c == "MOVED" || c == "ASK" || c == "CROSSSLOT" {
		return fmt.Errorf("%s: %w: Redis Cluster is not supported, name one server or a proxy", name, refusal)
	}
	text, _, _ := strings.Cut(string(refusal), ", with args") // the arguments are a record's data
	return fmt.Errorf("%s: %w", name, redigo.Error(text))
}

// code returns the first word of a server's error, and "" for other errors.
func code(err error) string {
	refusal, _ := errors.AsType[redigo.Error](err)
	word, _, _ := strings.Cut(string(refusal), " ")
	return word
}

// check connects, and then runs the further checks in more.
func check(ctx context.Context, t connect.Task, more func(*connection) []connect.Problem) []connect.Problem {
	var c connection
	defer func() { _ = c.Close() }()
	if problem, ok := errors.AsType[connect.Problem](c.open(ctx, t)); ok {
		return []connect.Problem{problem}
	}
	return more(&c)
}
