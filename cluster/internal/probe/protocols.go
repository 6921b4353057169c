package probe

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// Protocol is how one kind of listener is probed.
type Protocol struct {
	name, title string
	exchange    func(*conn) error
}

// The protocols.
var (
	Kafka    = Protocol{"kafka", "Kafka", askKafka}
	GRPC     = Protocol{"grpc", "gRPC", askGRPC}
	NATS     = Protocol{"nats", "NATS", askNATS}
	HTTP     = Protocol{"http", "HTTP", askHTTP}
	Postgres = Protocol{"postgres", "PostgreSQL", askPostgres}

	NATSWebSocket = Protocol{"websocket", "NATS WebSocket", askWebSocket}
)

// clientName is what a probe calls itself where a protocol needs a name.
const clientName = "millstream-probe"

// refusal is the error that a gateway has responded with.
type refusal string

// Error implements error.
func (r refusal) Error() string { return string(r) }

// askKafka sends ApiVersions, which precedes authentication.
func askKafka(c *conn) error {
	if err := c.secure(); err != nil {
		return err
	}
	// The size, the API key 18, version 0, the correlation id 1, and no client id.
	size, err := c.ask([]byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff}, 4)
	if err != nil {
		return err
	}
	response, err := c.read(int(int32(binary.BigEndian.Uint32(size))))
	if err == nil && !bytes.HasPrefix(response, []byte{0, 0, 0, 1, 0, 0}) { // the correlation id, and no error code
		return fmt.Errorf("the response to ApiVersions begins with %.6x", response)
	}
	return err
}

// askHTTP gets /healthz, which needs no authentication. Status 503 is an answer too: the node's readiness has its reasons already.
func askHTTP(c *conn) error {
	if err := c.secure("http/1.1"); err != nil {
		return err
	}
	request := "GET /healthz HTTP/1.1\r\nHost: localhost\r\nUser-Agent: " + clientName + "\r\nConnection: close\r\n\r\n"
	return askStatus(c, request, http.StatusOK, http.StatusServiceUnavailable)
}

// askStatus sends an HTTP request, and expects one of the statuses.
func askStatus(c *conn, request string, statuses ...int) error {
	if err := c.send([]byte(request)); err != nil {
		return err
	}
	response, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return err
	}
	if !slices.Contains(statuses, response.StatusCode) {
		err = refusal(response.Status)
	}
	return cmp.Or(err, response.Body.Close())
}

// askNATS reads the greeting, and sends a PING. With authentication it stops before that: a CONNECT would be a failed attempt.
func askNATS(c *conn) error {
	if err := awaitNATS(c, "INFO "); err != nil {
		return err
	}
	if err := c.secure(); err != nil || c.authenticates {
		return err
	}
	if err := c.send([]byte(`CONNECT {"verbose":false,"name":"` + clientName + "\"}\r\nPING\r\n")); err != nil {
		return err
	}
	return awaitNATS(c, "PONG")
}

// askWebSocket opens a WebSocket. Its key is the example of RFC 6455, since no proxy's cache lies between.
func askWebSocket(c *conn) error {
	if err := c.secure(); err != nil {
		return err
	}
	request := "GET / HTTP/1.1\r\nHost: localhost\r\nUser-Agent: " + clientName + "\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
	return askStatus(c, request, http.StatusSwitchingProtocols)
}

// awaitNATS reads up to the line that begins with an operation.
func awaitNATS(c *conn, operation string) error {
	for {
		line, err := c.in.ReadString('\n')
		if err != nil || strings.HasPrefix(line, operation) {
			return err
		}
		if why, refused := strings.CutPrefix(line, "-ERR "); refused {
			return refusal(strings.TrimSpace(why))
		}
	}
}

// The codes that begin a PostgreSQL connection.
const (
	postgresVersion = 3 << 16
	postgresTLS     = 1234<<16 | 5679
	postgresGSS     = 1234<<16 | 5680
)

func postgresStartup(code uint32, parameters string) []byte {
	size := binary.BigEndian.AppendUint32(nil, uint32(8+len(parameters)))
	return append(binary.BigEndian.AppendUint32(size, code), parameters...)
}

// askPostgres starts a session and sends a Sync. With authentication it only asks for GSSAPI encryption, which the gateway declines:
// a startup message would begin an attempt.
func askPostgres(c *conn) error {
	negotiate := func(code uint32, want string) error {
		got, err := c.ask(postgresStartup(code, ""), 1)
		if err == nil && string(got) != want {
			return fmt.Errorf("the response to a request for encryption is %q", got)
		}
		return err
	}
	if c.tls {
		if err := negotiate(postgresTLS, "S"); err != nil {
			return err
		}
		if err := c.secure("postgresql"); err != nil {
			return err
		}
	}
	if c.authenticates {
		return negotiate(postgresGSS, "N")
	}
	if err := askUntilReady(c, postgresStartup(postgresVersion, "user\x00"+clientName+"\x00\x00")); err != nil {
		return err
	}
	return askUntilReady(c, []byte{'S', 0, 0, 0, 4})
}

// askUntilReady sends a message of PostgreSQL's protocol, and reads up to ReadyForQuery.
func askUntilReady(c *conn, message []byte) error {
	const headBytes = 5 // the type, and a size that includes its own four bytes
	head, err := c.ask(message, headBytes)
	for ; err == nil; head, err = c.read(headBytes) {
		body, err := c.read(int(int32(binary.BigEndian.Uint32(head[1:]))) - 4)
		if err != nil || head[0] == 'Z' {
			return err
		}
		if head[0] == 'E' {
			_, text, _ := strings.Cut(string(body), "\x00M")
			text, _, _ = strings.Cut(text, "\x00")
			return refusal(text)
		}
	}
	return err
}

// askGRPC calls the health service, which needs no authentication. NOT_SERVING is an answer too. The call is written as frames of
// HTTP/2, which costs a fraction of a gRPC client and its goroutines.
func askGRPC(c *conn) error {
	if err := c.secure("h2"); err != nil {
		return err
	}
	call, err := healthCall()
	if err == nil {
		err = c.send(call)
	}
	if err != nil {
		return err
	}
	const headerTableBytes = 4096 // HTTP/2's default
	frames := http2.NewFramer(nil, c.in)
	frames.ReadMetaHeaders = hpack.NewDecoder(headerTableBytes, nil)
	for {
		frame, err := frames.ReadFrame()
		if err != nil {
			return err
		}
		switch f := frame.(type) {
		case *http2.RSTStreamFrame:
			return refusal("the call is reset with " + f.ErrCode.String())
		case *http2.MetaHeadersFrame:
			if f.StreamEnded() {
				return statusOf(f.Fields)
			}
		}
	}
}

// healthCall is the start of a connection, and a call of Check with an empty message.
func healthCall() ([]byte, error) {
	var headers bytes.Buffer
	encoder := hpack.NewEncoder(&headers)
	for _, field := range [][2]string{
		{":method", "POST"}, {":scheme", "http"}, {":path", "/grpc.health.v1.Health/Check"}, {":authority", "localhost"},
		{"content-type", "application/grpc"}, {"te", "trailers"}, {"user-agent", clientName},
	} {
		if err := encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}); err != nil {
			return nil, err
		}
	}
	const stream, messageHeadBytes = 1, 5
	call := bytes.NewBufferString(http2.ClientPreface)
	frames := http2.NewFramer(call, nil)
	err := cmp.Or(
		frames.WriteSettings(),
		frames.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: headers.Bytes(), EndHeaders: true}),
		frames.WriteData(stream, true, make([]byte, messageHeadBytes)),
	)
	return call.Bytes(), err
}

// statusOf returns the error in the trailers of a gRPC call.
func statusOf(trailers []hpack.HeaderField) error {
	values := map[string]string{}
	for _, f := range trailers {
		values[f.Name] = f.Value
	}
	if values["grpc-status"] == "0" {
		return nil
	}
	message, _ := url.PathUnescape(values["grpc-message"]) // without it, the status is shown
	return refusal(cmp.Or(message, "status "+values["grpc-status"]))
}
