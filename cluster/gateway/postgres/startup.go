package postgres

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
)

// The requests that take the place of a protocol version in the first message.
const (
	cancelRequest = 1234<<16 | 5678
	sslRequest    = 1234<<16 | 5679
	gssRequest    = 1234<<16 | 5680
)

// startupTimeout precedes the listener's own deadline, so that the client gets the reason.
const startupTimeout = listener.AuthTimeout - time.Second

// startup takes a connection to its first ReadyForQuery.
func (c *conn) startup() error {
	options, err := c.admit()
	if ending, ok := errors.AsType[*disconnect](err); ok && c.ctx.Err() == nil {
		switch ending.cause {
		case CauseMalformed:
			c.server.Security.Reject(c.remote, listener.Unreadable, nil)
		case CauseTimeout:
			c.server.Security.Reject(c.remote, listener.Late, nil)
		}
	}
	if err != nil {
		return err
	}
	c.send(&pgproto3.AuthenticationOk{})
	if err := c.initSettings(options); err != nil {
		return err
	}
	c.openMemory()
	_ = c.socket.SetWriteDeadline(time.Time{}) // the watch takes over; flush notices if the connection has ended meanwhile
	c.send(&c.key)
	c.started = true
	c.ready()
	return nil
}

// admit secures and authenticates the connection, and returns the settings that the client asks for.
func (c *conn) admit() (map[string]string, error) {
	ctx, cancel := context.WithTimeout(c.ctx, startupTimeout)
	defer cancel()
	if err := c.setReadTimeout(startupTimeout); err != nil {
		return nil, err
	}
	origin := listener.Origin{Door: "postgres", Remote: c.remote}
	parameters, err := c.negotiate(ctx, &origin)
	if err != nil {
		return nil, err
	}
	if c.server.Security.TLS != nil && origin.TLS == nil {
		c.server.Security.Reject(c.remote, listener.PlainText, nil)
		return nil, errorf(invalidAuthorization, "this listener requires TLS; connect with sslmode=verify-full")
	}
	if origin.User = parameters["user"]; origin.User == "" {
		return nil, errorf(invalidAuthorization, "the startup message names no user")
	}
	options, err := startupOptions(parameters)
	if err != nil {
		return nil, err
	}
	c.session = pgcatalog.Session{
		User: cString(origin.User), Database: cString(cmp.Or(parameters["database"], origin.User)), Superuser: true,
		ProcessID: int32(c.key.ProcessID), Set: c.setConfig,
	}
	if c.server.Security.Authenticator != nil {
		listener.Progress(c.socket)
		p, err := c.authenticate(ctx, origin, options[methodOption])
		if err != nil {
			return nil, err
		}
		c.principal.Store(p)
		c.session.User, c.session.Superuser = p.Name, p.Super
	}
	delete(options, methodOption)
	if err = listener.AdmitAs(c.socket, c.principal.Load()); errors.Is(err, listener.ErrFull) {
		err = fatal(CauseLimit, tooManyConnections, "this listener has reached its limit of %d connections", c.server.MaxConnections)
	}
	return options, err
}

// negotiate answers the requests for encryption, and returns the parameters of the startup message.
func (c *conn) negotiate(ctx context.Context, origin *listener.Origin) (map[string]string, error) {
	if head, _ := c.in.Peek(3); listener.LooksLikeTLS(head) { // sslnegotiation=direct
		if err := c.secure(ctx, origin); err != nil {
			return nil, err
		}
	}
	for range 3 { // GSSAPI, TLS, and the startup message
		body, err := c.readStartup()
		if err != nil {
			return nil, err
		}
		switch code := binary.BigEndian.Uint32(body); {
		case code == cancelRequest: // most clients send it without TLS
			var request pgproto3.CancelRequest
			if err := decode(&request, body); err != nil {
				return nil, err
			}
			c.server.cancel(&request)
			return nil, errClientClosed
		case code == sslRequest && c.server.Security.TLS != nil && origin.TLS == nil:
			c.out = append(c.out, 'S')
			c.flush()
			if err := c.secure(ctx, origin); err != nil {
				return nil, err
			}
		case code == sslRequest, code == gssRequest:
			c.out = append(c.out, 'N')
			c.flush()
		default:
			return c.startupParameters(code, body)
		}
	}
	return nil, fatal(CauseMalformed, protocolViolation, "the client repeats its request for encryption")
}

// readStartup reads a message without a type. Its body has at least four bytes.
func (c *conn) readStartup() ([]byte, error) {
	length, err := c.read(4)
	if err != nil {
		return nil, err
	}
	size, err := bodySize(length, maxStartupBytes)
	if err != nil || size < 4 {
		return nil, fatal(CauseMalformed, protocolViolation, "this listener speaks PostgreSQL's protocol, and that is no startup message")
	}
	return c.read(size)
}

// startupParameters declines newer minor versions and protocol extensions.
func (c *conn) startupParameters(version uint32, body []byte) (map[string]string, error) {
	if version>>16 != 3 {
		return nil, fatal(CauseMalformed, featureNotSupported, "protocol %d.%d is not supported; use 3.0", version>>16, uint16(version))
	}
	binary.BigEndian.PutUint32(body, pgproto3.ProtocolVersion30)
	var message pgproto3.StartupMessage
	if err := decode(&message, body); err != nil {
		return nil, err
	}
	var extensions []string
	for _, name := range slices.Sorted(maps.Keys(message.Parameters)) {
		if strings.HasPrefix(name, "_pq_.") {
			extensions = append(extensions, name)
			delete(message.Parameters, name)
		}
	}
	if version != pgproto3.ProtocolVersion30 || len(extensions) > 0 {
		// Despite its name, PostgreSQL puts the whole version into this field.
		c.send(&pgproto3.NegotiateProtocolVersion{NewestMinorProtocol: pgproto3.ProtocolVersion30, UnrecognizedOptions: extensions})
	}
	return message.Parameters, nil
}

// secure performs the TLS handshake. Buffered bytes go into it, so plaintext is never taken for encrypted input.
func (c *conn) secure(ctx context.Context, origin *listener.Origin) error {
	if c.server.Security.TLS == nil {
		c.server.Security.Reject(c.remote, listener.SpeaksTLS, nil)
		return &disconnect{cause: CauseLogin}
	}
	secure, _, err := c.server.Security.Secure(ctx, bufferedConn{c.socket, c.in}, "postgresql")
	if err != nil {
		return &disconnect{cause: CauseLogin}
	}
	state := secure.ConnectionState()
	c.stream, c.in, origin.TLS = secure, bufio.NewReaderSize(secure, readBufferBytes), &state
	return nil
}

type bufferedConn struct {
	net.Conn
	in *bufio.Reader
}

func (b bufferedConn) Read(p []byte) (int, error) { return b.in.Read(p) }

// NetConn lets package listener find its own connection.
func (b bufferedConn) NetConn() net.Conn { return b.Conn }

var (
	commandLineOption = regexp.MustCompile(`^(?:-c\s*|--)([^\s=]+)=((?:\\.|[^\s\\])*)\s*`)
	escapedCharacter  = regexp.MustCompile(`\\(.)`)
)

// startupOptions returns the settings among the parameters, and those of the parameter "options", by lower-case name.
func startupOptions(parameters map[string]string) (map[string]string, error) {
	options := map[string]string{}
	for rest := strings.TrimSpace(parameters["options"]); rest != ""; {
		match := commandLineOption.FindStringSubmatch(rest)
		if match == nil {
			return nil, errorf(syntaxError, "the parameter options takes only -c name=value")
		}
		options[strings.ToLower(strings.ReplaceAll(match[1], "-", "_"))] = escapedCharacter.ReplaceAllString(match[2], "$1")
		rest = rest[len(match[0]):]
	}
	for name, value := range parameters {
		if name != "user" && name != "database" && name != "options" {
			options[strings.ToLower(name)] = value
		}
	}
	return options, nil
}
