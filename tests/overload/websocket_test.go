//go:build integration && linux

package overload

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/gobwas/ws"
)

// webSocketProtocol is core NATS inside WebSockets. Its expensive requests abuse the handshake and the frames, and must be cut off.
var webSocketProtocol = protocol{
	name:         "websocket",
	greet:        overWebSocket(natsProtocol.greet),
	read:         overWebSocket(natsProtocol.read),
	largest:      overWebSocket(natsProtocol.largest),
	largestBytes: natsMessageBytes,
	expensive: map[string]request{
		"slow-handshake":    endlessHandshake([]byte("x"), time.Second),
		"endless-handshake": endlessHandshake(bytes.Repeat([]byte("x"), 64<<10), 0),
		"empty-fragments":   endlessFrames(clientFrame(ws.OpBinary, false, "P"), clientFrame(ws.OpContinuation, false, "")),
		"endless-fragments": endlessFrames(clientFrame(ws.OpBinary, false, "PUB "), clientFrame(ws.OpContinuation, false, "x")),
		"huge-frame":        endlessFrames(clientHeader(1<<62), []byte("x")),
		"large-frame":       endlessFrames(append(clientHeader(1<<30), "PUB a 1000000000\r\n"...), []byte("x")),
		"ping-flood":        endlessFrames(nil, clientFrame(ws.OpPing, true, "are you there?")),
	},
}

// overWebSocket makes nats.go use the WebSocket listener.
func overWebSocket(r request) request {
	return func(v *visitor) error {
		v.webSocket = true
		return r(v)
	}
}

func clientFrame(op ws.OpCode, fin bool, payload string) []byte {
	return ws.MustCompileFrame(ws.MaskFrame(ws.NewFrame(op, fin, []byte(payload))))
}

// clientHeader begins a frame whose mask changes nothing.
func clientHeader(length int64) []byte {
	return ws.MustCompileFrame(ws.Frame{Header: ws.Header{Fin: true, OpCode: ws.OpBinary, Masked: true, Length: length}})
}

// endlessHandshake never ends a header.
func endlessHandshake(piece []byte, interval time.Duration) request {
	return func(v *visitor) error {
		conn, err := v.dial(v.node.WebSocket())
		if err != nil {
			return err
		}
		return sendUntilCutOff(v, conn, []byte("GET / HTTP/1.1\r\nCookie: "), piece, interval)
	}
}

// endlessFrames connects properly, sends first, and then repeats something. It reads nothing.
func endlessFrames(first, repeated []byte) request {
	return func(v *visitor) error {
		dialer := ws.Dialer{NetDial: func(_ context.Context, _, address string) (net.Conn, error) { return v.dial(address) }}
		conn, _, _, err := dialer.Dial(v.ctx, "ws://"+v.node.WebSocket())
		if err != nil {
			return err
		}
		connect := clientFrame(ws.OpBinary, true, "CONNECT {\"verbose\":false}\r\n")
		return sendUntilCutOff(v, conn, append(connect, first...), bytes.Repeat(repeated, 4096), 0)
	}
}

// sendUntilCutOff counts the end of the connection as the node's refusal. A node that never ends it leaves the visitor waiting.
func sendUntilCutOff(v *visitor, conn io.Writer, first, repeated []byte, interval time.Duration) error {
	_, err := conn.Write(first)
	for err == nil && pause(v.ctx, interval) {
		_, err = conn.Write(repeated)
	}
	return fmt.Errorf("%w: %w", errRefused, err)
}
