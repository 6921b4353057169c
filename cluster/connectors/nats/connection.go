package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

// maxSubjectBytes keeps a protocol line below the server's limit, above which it disconnects.
const maxSubjectBytes = 3900

func keys(own ...connect.Key) []connect.Key {
	all := append([]connect.Key{
		{Name: "url", Type: connect.List, Required: true, Doc: "the servers: nats://host:4222, or tls://host:4222 with TLS"},
	}, own...)
	all = append(all,
		connect.Key{Name: "token", Type: connect.Secret, Doc: "an authentication token"},
		connect.Key{Name: "credentials", Type: connect.Secret, Doc: "the text of a .creds file, or an nkey's seed, to authenticate with"},
	)
	return append(all, messages.AuthKeys()...)
}

func servers(c connect.Config) ([]messages.Server, []connect.Problem) {
	var all []messages.Server
	for _, url := range c.List("url") {
		s, problems := messages.ParseServer(c, "url", url,
			messages.Scheme{Name: "nats", Port: "4222"}, messages.Scheme{Name: "tls", Port: "4222", TLS: true})
		if problems != nil {
			return nil, problems
		}
		all = append(all, s)
	}
	if len(all) == 0 {
		return nil, connect.Problemf("url", "names no server")
	}
	return all, nil
}

// validSubject returns false for text that a server would parse as another subject, or reject.
func validSubject(subject string, wildcards bool) bool {
	tokens := strings.Split(subject, ".")
	for i, token := range tokens {
		wild := token == "*" || token == ">"
		if token == "" || wild && !wildcards || token == ">" && i < len(tokens)-1 {
			return false
		}
	}
	return len(subject) <= maxSubjectBytes && messages.Escape(subject, " ") == subject
}

// connection is a connection to a server. The zero value can be closed.
type connection struct {
	client  *natsgo.Conn
	socket  net.Conn
	release func()
}

// dialed hands the client a connection that has been made through the task.
type dialed struct{ net.Conn }

func (d dialed) Dial(_, _ string) (net.Conn, error) { return d.Conn, nil }

// open connects until ctx ends. Another goroutine calls failed. The error is a connect.Problem.
func (c *connection) open(ctx context.Context, t connect.Task, failed func(error)) error {
	all, problems := servers(t.Config)
	if problems != nil {
		return problems[0]
	}
	var err error
	for _, s := range slices.Concat(all[t.Number%len(all):], all[:t.Number%len(all)]) {
		if c.socket, err = (messages.Server{Address: s.Address}).Dial(ctx, t); err != nil { // TLS begins after the server's greeting
			continue
		}
		c.release = messages.Interrupt(ctx, c.socket)
		if c.client, err = natsgo.Connect("nats://"+s.Address, options(t, s, c.socket, failed)...); err == nil {
			return nil
		}
		c.release()
		_ = c.socket.Close()
		err = fmt.Errorf("%s: %w", s.Address, err)
	}
	key := "url"
	if errors.Is(err, natsgo.ErrAuthorization) || strings.Contains(strings.ToLower(err.Error()), "authorization violation") {
		key = "password"
		for _, other := range []string{"token", "credentials"} {
			if t.Config[other] != "" {
				key = other
			}
		}
	}
	return connect.Problem{Key: key, Message: err.Error()}
}

func options(t connect.Task, s messages.Server, socket net.Conn, failed func(error)) []natsgo.Option {
	all := []natsgo.Option{
		natsgo.Name(fmt.Sprintf("millstream-%s-%d", t.Connector, t.Number)), natsgo.SetCustomDialer(dialed{socket}),
		natsgo.SkipHostLookup(), natsgo.IgnoreDiscoveredServers(), natsgo.NoReconnect(),
		natsgo.Timeout(messages.Timeout), natsgo.PingInterval(messages.Timeout), natsgo.FlusherTimeout(messages.Timeout),
		natsgo.UserInfo(t.Config["username"], t.Config["password"]), natsgo.Token(t.Config["token"]),
		natsgo.ClosedHandler(func(c *natsgo.Conn) {
			failed(fmt.Errorf("the connection to %s is lost: %w", s.Address, cmp.Or(c.LastError(), net.ErrClosed)))
		}),
		natsgo.ErrorHandler(func(_ *natsgo.Conn, _ *natsgo.Subscription, err error) {
			if !errors.Is(err, natsgo.ErrSlowConsumer) { // that is counted, or seen as a gap
				failed(err)
			}
		}),
	}
	if s.TLS != nil {
		all = append(all, natsgo.Secure(s.TLS))
	}
	if text := t.Config["credentials"]; text != "" {
		all = append(all, credentials([]byte(text)))
	}
	return all
}

// credentials also takes a file that has only an nkey's seed, which nats.go would send to the server as if it were a JWT.
func credentials(file []byte) natsgo.Option {
	return func(o *natsgo.Options) error {
		key, err := nkeys.ParseDecoratedUserNKey(file)
		if err != nil {
			return fmt.Errorf("credentials is neither a .creds file nor a user's nkey seed: %w", err)
		}
		seed, _ := key.Seed() // neither fails for a key that was made from a seed
		public, _ := key.PublicKey()
		if jwt, err := nkeys.ParseDecoratedJWT(file); err != nil || strings.Contains(jwt, string(seed)) {
			return natsgo.Nkey(public, key.Sign)(o)
		}
		return natsgo.UserCredentialBytes(file)(o)
	}
}

// flush returns when the server has processed everything that was sent, without an error.
func (c *connection) flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, messages.Timeout)
	defer cancel()
	if err := c.client.FlushWithContext(ctx); err != nil {
		return err
	}
	if err := c.client.LastError(); !errors.Is(err, natsgo.ErrSlowConsumer) {
		return err
	}
	return nil
}

// close ends the socket first, or the client would wait for a server that does not read.
func (c *connection) close() {
	if c.client != nil {
		c.release()
		_ = c.socket.Close()
		c.client.Close()
	}
}

// check connects, and then runs the further checks in more.
func check(ctx context.Context, t connect.Task, more func(*connection) error) []connect.Problem {
	var c connection
	defer c.close()
	err := c.open(ctx, t, func(error) {})
	if err == nil {
		err = more(&c)
	}
	if problem, ok := errors.AsType[connect.Problem](err); ok {
		return []connect.Problem{problem}
	}
	return nil
}
