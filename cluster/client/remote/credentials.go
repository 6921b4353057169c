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

// WithPassword authenticates as a user. Without WithTLS the password is sent only to loopback addresses. If both WithPassword and
// WithToken are given, the last one wins; either takes precedence over a client certificate.
func WithPassword(user, password string) Option {
	header := "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	return optionFunc(func(o *options) {
		o.login = func(context.Context) (string, error) {
			if strings.Contains(user, ":") {
				return "", fault.New(fault.AuthenticationFailed, "the user name contains a colon, which would end the name on this connection").
					WithHint("use a name without one")
			}
			return header, nil
		}
	})
}

// WithToken authenticates with bearer tokens (OAuth, OIDC). Without WithTLS they are sent only to loopback addresses. token is
// called before every request, from many goroutines: it should cache a token, and fetch the next one shortly before that expires.
// A stream whose token has expired is reopened with the next one. An error from token reaches the caller as
// fault.AuthenticationFailed, unless it has its own code; with fault.LoginUnavailable the client retries.
func WithToken(token func(ctx context.Context) (string, error)) Option {
	return optionFunc(func(o *options) {
		o.login = func(ctx context.Context) (string, error) {
			t, err := token(ctx)
			t = strings.TrimSpace(t) // a token from a file ends with a line break
			switch code := fault.CodeOf(err); {
			case err != nil && ctx.Err() != nil:
				return "", status.FromContextError(ctx.Err()).Err()
			case code == fault.Unknown:
				return "", fault.New(fault.AuthenticationFailed, "there is no token to authenticate with: %w", err)
			case err != nil:
				return "", fault.New(code, "there is no token to authenticate with: %w", err)
			case t == "" || strings.ContainsFunc(t, func(r rune) bool { return r <= ' ' || r > '~' }):
				return "", fault.New(fault.AuthenticationFailed, "the token is empty, or has characters that no token has").
					WithHint(`give the token alone, without "Bearer"`)
			}
			return "Bearer " + t, nil
		}
	})
}

// withCredentials adds the password or the token to a call. The type handshake ensures that no connection would expose them.
func (t *transport) withCredentials(ctx context.Context) (context.Context, error) {
	if t.o.login == nil {
		return ctx, nil
	}
	header, err := t.o.login(ctx)
	if err != nil {
		return nil, err
	}
	return metadata.AppendToOutgoingContext(ctx, wire.Authorization, header), nil
}

// call is the unary interceptor of a client with credentials.
func (t *transport) call(ctx context.Context, method string, ask, answer any, c *grpc.ClientConn, next grpc.UnaryInvoker,
	opts ...grpc.CallOption) error {
	ctx, err := t.withCredentials(ctx)
	if err != nil {
		return err
	}
	var trailer metadata.MD
	err = next(ctx, method, ask, answer, c, append(opts[:len(opts):len(opts)], grpc.Trailer(&trailer))...)
	return renewable(err, trailer)
}

// stream is the stream interceptor of a client with credentials.
func (t *transport) stream(ctx context.Context, d *grpc.StreamDesc, c *grpc.ClientConn, method string, next grpc.Streamer,
	opts ...grpc.CallOption) (grpc.ClientStream, error) {
	ctx, err := t.withCredentials(ctx)
	if err != nil {
		return nil, err
	}
	s, err := next(ctx, d, c, method, opts...)
	if err != nil {
		return nil, err
	}
	return renewingStream{s}, nil
}

// renewingStream is a stream that may outlast its credentials.
type renewingStream struct{ grpc.ClientStream }

// RecvMsg implements grpc.ClientStream.
func (s renewingStream) RecvMsg(m any) error {
	if err := s.ClientStream.RecvMsg(m); err != nil {
		return renewable(err, s.Trailer())
	}
	return nil
}

// renewable turns the expiry of valid credentials into a retryable error. The next attempt sends a new token, or is rejected
// permanently.
func renewable(err error, trailer metadata.MD) error {
	if len(trailer[wire.LoginOver]) == 0 || status.Code(err) != codes.Unauthenticated {
		return err
	}
	return fault.New(fault.LoginUnavailable, "authentication expired during the call: %s", status.Convert(err).Message()).
		WithHint("retry, which authenticates again")
}
