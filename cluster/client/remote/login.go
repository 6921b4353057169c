package remote

import (
	"context"
	"encoding/base64"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
)

// WithPassword logs in as a user. Without WithTLS the password is sent to loopback only. Of WithPassword and WithToken the last
// one counts, and either goes before a certificate.
func WithPassword(user, password string) Option {
	header := "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	return optionFunc(func(o *options) {
		o.login = func(context.Context) (string, error) {
			if strings.Contains(user, ":") {
				return "", fault.New(fault.AuthenticationFailed, "the name of a user has a colon, which would end it on this connection").
					WithHint("take a name without one")
			}
			return header, nil
		}
	})
}

// WithToken logs in with bearer tokens. Without WithTLS they are sent to loopback only. token is asked before every call, from
// many goroutines: it should keep a token, and get the next one a little before that expires. Streams that were begun with a
// token that has expired go on with the next one. An error of token reaches the caller as fault.AuthenticationFailed, unless
// it has a code of its own: with fault.LoginUnavailable the client tries again.
func WithToken(token func(ctx context.Context) (string, error)) Option {
	return optionFunc(func(o *options) {
		o.login = func(ctx context.Context) (string, error) {
			t, err := token(ctx)
			t = strings.TrimSpace(t) // that of a file ends with a line break
			switch code := fault.CodeOf(err); {
			case err != nil && ctx.Err() != nil:
				return "", status.FromContextError(ctx.Err()).Err()
			case code == fault.Unknown:
				return "", fault.New(fault.AuthenticationFailed, "there is no token to log in with: %w", err)
			case err != nil:
				return "", fault.New(code, "there is no token to log in with: %w", err)
			case t == "" || strings.ContainsFunc(t, func(r rune) bool { return r <= ' ' || r > '~' }):
				return "", fault.New(fault.AuthenticationFailed, "the token is empty, or has characters that no token has").
					WithHint(`give the token alone, without "Bearer"`)
			}
			return "Bearer " + t, nil
		}
	})
}

// loggedIn adds the password or the token to a call. No connection is made over which others could read them: see handshake.
func (t *transport) loggedIn(ctx context.Context) (context.Context, error) {
	if t.o.login == nil {
		return ctx, nil
	}
	header, err := t.o.login(ctx)
	if err != nil {
		return nil, err
	}
	return metadata.AppendToOutgoingContext(ctx, wire.Authorization, header), nil
}

// call is around every unary call of a client that logs in.
func (t *transport) call(ctx context.Context, method string, ask, answer any, c *grpc.ClientConn, next grpc.UnaryInvoker,
	opts ...grpc.CallOption) error {
	ctx, err := t.loggedIn(ctx)
	if err != nil {
		return err
	}
	var trailer metadata.MD
	err = next(ctx, method, ask, answer, c, append(opts[:len(opts):len(opts)], grpc.Trailer(&trailer))...)
	return renewable(err, trailer)
}

// stream is around every stream of a client that logs in.
func (t *transport) stream(ctx context.Context, d *grpc.StreamDesc, c *grpc.ClientConn, method string, next grpc.Streamer,
	opts ...grpc.CallOption) (grpc.ClientStream, error) {
	ctx, err := t.loggedIn(ctx)
	if err != nil {
		return nil, err
	}
	s, err := next(ctx, d, c, method, opts...)
	if err != nil {
		return nil, err
	}
	return renewing{s}, nil
}

// renewing is a stream whose login may end before it does.
type renewing struct{ grpc.ClientStream }

// RecvMsg implements grpc.ClientStream.
func (s renewing) RecvMsg(m any) error {
	if err := s.ClientStream.RecvMsg(m); err != nil {
		return renewable(err, s.Trailer())
	}
	return nil
}

// renewable makes the end of a login that was good a refusal that passes. The next attempt brings a new token, or is refused for
// good.
func renewable(err error, trailer metadata.MD) error {
	if len(trailer[wire.LoginOver]) == 0 || status.Code(err) != codes.Unauthenticated {
		return err
	}
	return fault.New(fault.LoginUnavailable, "the login has ended during the call: %s", status.Convert(err).Message()).
		WithHint("try again, which logs in anew")
}
