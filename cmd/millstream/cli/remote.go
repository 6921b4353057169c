package cli

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/fault"
)

// dialTimeout bounds one attempt to connect.
const dialTimeout = 3 * time.Second

func addrFlag() urfave.Flag {
	return &urfave.StringFlag{
		Name: grpcDoor.flag, Usage: "gRPC `ADDRESS` of a node, or several with commas (" + grpcDoor.variable +
			", or else the current context, or " + defaultGRPC + ")",
	}
}

func timeoutFlag() urfave.Flag {
	return &urfave.DurationFlag{
		Name: "timeout", Value: 10 * time.Second, Usage: "wait at most `DURATION` for the answer",
	}
}

// member connects for one command, whose answer has to come within --timeout.
func (s *shell) member(c *urfave.Context, do func(context.Context, *client.Client) error) error {
	if _, err := s.wayTo(c.String(grpcDoor.flag), grpcDoor); err != nil { // the time to type a password does not count
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	cl, err := s.connect(ctx, c)
	if err != nil {
		return err
	}
	defer cl.Close()
	return do(ctx, cl)
}

// connect makes the client of a command: of the member at --addr, or else where the context or the environment says. It
// blocks until the member has answered, at most a few seconds, so that a wrong address is told at once. The caller closes
// the client; ctx does not matter to it any more.
func (s *shell) connect(ctx context.Context, c *urfave.Context, opts ...client.Option) (*client.Client, error) {
	w, err := s.wayTo(c.String(grpcDoor.flag), grpcDoor)
	if err != nil {
		return nil, err
	}
	cl, err := dialMember(ctx, w, opts...)
	if err == nil {
		return cl, nil
	}
	if c.Context.Err() != nil {
		return nil, c.Context.Err()
	}
	if f := w.atOdds(c.Context); f != nil {
		return nil, f
	}
	if refusal, ok := errors.AsType[*fault.Error](err); ok && refusal.Code == fault.AuthenticationFailed {
		return nil, w.loginRefused(refusal.Message)
	}
	if code := fault.CodeOf(err); code == fault.LoginUnavailable || code.Denied() {
		return nil, refused(w.addr+" lets nobody in now", err)
	}
	return nil, s.unanswered(c.Context, w.addr, err)
}

// dialMember connects to a gRPC door.
func dialMember(ctx context.Context, w way, opts ...client.Option) (*client.Client, error) {
	ping, cancel := context.WithTimeout(ctx, dialTimeout+dialTimeout/2)
	defer cancel()
	return remote.Dial(ping, w.addr, append(w.remote(), remote.WithClientID("millstream"), remote.With(opts...))...)
}

// unanswered says why nobody answers at an address, and looks for the door that was meant.
func (s *shell) unanswered(ctx context.Context, addr string, err error) error {
	why := err.Error()
	if refusal := (*fault.Error)(nil); errors.As(err, &refusal) {
		why = refusal.Message
	}
	f := fail(exitUnreachable, "no node answers at "+addr).because("%s", why).
		hint("start one with `millstream dev`, or name another with --%s", grpcDoor.flag)
	if noun := doorAt(ctx, addr); noun != "" {
		f.what = addr + " is " + article(noun) + " listener"
		f = f.because("this command speaks gRPC").
			hint("--%s with the gRPC listener: port %s, unless the node was told another", grpcDoor.flag, portOf(defaultGRPC))
		for _, near := range s.beside(addr, grpcDoor) {
			if grpcBeside(ctx, near, noun, addr) {
				return f.hint("--%s %s", grpcDoor.flag, near)
			}
		}
		return f
	}
	for _, kafka := range s.beside(addr, kafkaDoor) {
		if doorAt(ctx, kafka) == kafkaDoor.noun {
			return f.because("a Kafka listener answers at %s, but no gRPC listener at %s", kafka, addr).
				hint("--%s with the address of its gRPC listener; if it has none, start it with --grpc-listen %s (`millstream dev`: --grpc)",
					grpcDoor.flag, defaultGRPC)
		}
	}
	return f
}

// beside are the addresses on the host of addr where another door may be: the one that the environment or the context
// names, and the usual one.
func (s *shell) beside(addr string, d door) (found []string) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil
	}
	known, err := s.address("", d)
	if err != nil {
		known = "" // it is not known
	}
	for _, at := range append(strings.Split(known, ","), net.JoinHostPort(host, portOf(d.standard))) {
		if h, _, err := net.SplitHostPort(at); err == nil && h == host && at != addr && !slices.Contains(found, at) {
			found = append(found, at)
		}
	}
	return found
}
