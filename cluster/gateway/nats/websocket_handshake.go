package nats

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/gobwas/ws"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// maxUpgradeBytes bounds the HTTP request that opens a WebSocket. Most of a large one is cookies.
const maxUpgradeBytes = 16 << 10

var (
	errLongUpgrade = errors.New("the WebSocket handshake has more than 16 KiB: send fewer cookies or headers")
	errEarlyFrames = errors.New("the client has sent data before the response to its WebSocket handshake")
)

// upgrade performs the WebSocket handshake (RFC 6455, section 4.2), within the deadline of the socket. It reports whether that has
// succeeded, and closes the connection otherwise. Neither an extension nor a subprotocol is accepted, so nothing is compressed.
func (c *conn) upgrade() bool {
	request, ok := c.readUpgrade()
	if !ok {
		return false
	}
	reason := listener.Unreadable
	checkOrigin := func(name, value []byte) error {
		if !bytes.EqualFold(name, []byte("Origin")) || c.s.o.Origins.allow(string(value)) {
			return nil
		}
		reason = listener.ForeignOrigin
		return ws.RejectConnectionError(ws.RejectionStatus(http.StatusForbidden), ws.RejectionReason(
			fmt.Sprintf("the origin %.200q is not allowed: add it to the setting nats.websocket_origins", value)))
	}
	exchange := struct {
		io.Reader
		io.Writer
	}{bytes.NewReader(request), c.nc}
	if _, err := (ws.Upgrader{OnHeader: checkOrigin}).Upgrade(exchange); err != nil {
		c.rejectUpgrade(reason, err)
		return false
	}
	c.frames = &frameConn{Conn: c.nc, wakeWriter: c.out.Wake}
	c.nc, c.out.joined = c.frames, true
	return true
}

// readUpgrade reads an HTTP request up to its empty line, or closes the connection. The library would read a line of any length, and
// would drop the bytes that it has read beyond the request.
func (c *conn) readUpgrade() (request []byte, ok bool) {
	const end = "\r\n\r\n"
	buffer, filled := make([]byte, smallBytes), 0
	for {
		if filled == len(buffer) {
			buffer = append(buffer, make([]byte, maxUpgradeBytes-filled)...)
		}
		n, err := c.nc.Read(buffer[filled:])
		_, after, whole := bytes.Cut(buffer[max(0, filled-len(end)):filled+n], []byte(end))
		filled += n
		switch {
		case c.s.o.Security.TLS == nil && listener.LooksLikeTLS(buffer[:filled]):
			c.rejectUpgrade(listener.SpeaksTLS, nil)
		case len(after) > 0:
			c.respondHTTP(http.StatusBadRequest, errEarlyFrames)
			c.rejectUpgrade(listener.Unreadable, errEarlyFrames)
		case whole:
			return buffer[:filled], true
		case filled == maxUpgradeBytes:
			c.respondHTTP(http.StatusRequestHeaderFieldsTooLarge, errLongUpgrade)
			c.rejectUpgrade(listener.Unreadable, errLongUpgrade)
		case errors.Is(err, os.ErrDeadlineExceeded) && !c.ended():
			c.s.o.Security.Reject(c.remote, listener.NoUpgrade, nil)
			c.end(CauseTimeout, nil)
		case err != nil:
			c.end(CauseClient, nil)
		default:
			continue
		}
		return nil, false
	}
}

func (c *conn) rejectUpgrade(reason listener.Reason, err error) {
	c.s.o.Security.Reject(c.remote, reason, err)
	if reason == listener.Unreadable {
		c.end(CauseMalformed, nil)
	} else {
		c.end(CauseLogin, nil)
	}
}

// respondHTTP tells a client why it gets no WebSocket.
func (c *conn) respondHTTP(status int, why error) {
	const format = "HTTP/1.1 %d %s\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s"
	_, _ = fmt.Fprintf(c.nc, format, status, http.StatusText(status), len(why.Error()), why) // the connection is closed either way
}
