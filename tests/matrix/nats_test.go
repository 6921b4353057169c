//go:build integration && linux

package matrix

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// natsClient is the sender's connection, which reconnects by itself.
type natsClient struct {
	*place
	js jetstream.JetStream
}

func (u *user) nats() (jetstream.JetStream, error) {
	conn, err := nats.Connect(u.seeds((*node).address, natsPort), nats.UserInfo(u.name, u.secret()),
		nats.MaxReconnects(-1), nats.RetryOnFailedConnect(true), nats.PingInterval(2*time.Second),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})) // the requests have their own errors
	if err != nil {
		return nil, err
	}
	return jetstream.New(conn)
}

func (n *natsClient) startClients() (err error) {
	n.js, err = n.nats()
	return err
}

func (n *natsClient) stopClients() {
	if n.js != nil {
		n.js.Conn().Close()
	}
}

// asAdmin uses a connection of its own.
func (p *place) asAdmin(use func(jetstream.JetStream) error) error {
	js, err := p.admin.nats()
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	return use(js)
}

func (p *place) createOverNATS(create func(context.Context, jetstream.JetStream) error) error {
	return retry(p.ctx, func() error { return p.asAdmin(func(js jetstream.JetStream) error { return create(p.ctx, js) }) })
}

// createStream creates the row's input as a stream, with the settings of a feature.
func (p *place) createStream(c jetstream.StreamConfig) error {
	c.Name, c.Subjects, c.MaxAge = p.name, []string{p.name + ".>"}, retention
	return p.createOverNATS(func(ctx context.Context, js jetstream.JetStream) error {
		_, err := js.CreateStream(ctx, c)
		return err
	})
}
