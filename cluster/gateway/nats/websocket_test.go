package nats

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"
)

const upgradeRequest = "GET / HTTP/1.1|Host: node.example|Connection: keep-alive, Upgrade|Upgrade: websocket|Sec-WebSocket-Version: 13|" +
	"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==|"

// webGateway is a gateway with both listeners.
type webGateway struct {
	*door
	webSockets *pipes
}

func withWebSockets(t *testing.T, o Options, test func(*testing.T, webGateway)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
		p.close = sync.OnceFunc(func() { close(p.closed) })
		o.WebSocket = p
		test(t, webGateway{onPipes(t, o), p})
	})
}

// webClient is a client that speaks frames.
type webClient struct{ *raw }

func (g webGateway) dialWeb() webClient {
	ours, theirs := net.Pipe()
	g.t.Cleanup(func() { _ = ours.Close() })
	g.webSockets.conns <- theirs
	return webClient{&raw{t: g.t, conn: ours, in: bufio.NewReader(ours)}}
}

// ask sends an HTTP request, of which the gateway may read only a part.
func (c webClient) ask(request string) *http.Response {
	c.t.Helper()
	go c.say(request)
	response, err := http.ReadResponse(c.in, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	return response
}

func (g webGateway) open() webClient {
	c := g.dialWeb()
	c.ask(upgradeRequest + "|")
	c.info = string(c.next(ws.OpBinary))
	return c
}

func frame(op ws.OpCode, fin bool, text string) []byte {
	return ws.MustCompileFrame(ws.MaskFrame(ws.NewFrame(op, fin, []byte(strings.ReplaceAll(text, "|", "\r\n")))))
}

// send may be cut off: what the client then reads tells why.
func (c webClient) send(frames ...[]byte) { _, _ = c.conn.Write(slices.Concat(frames...)) }

func (c webClient) next(want ws.OpCode) []byte {
	c.t.Helper()
	h, err := ws.ReadHeader(c.in)
	payload, _ := io.ReadAll(io.LimitReader(c.in, h.Length)) // an error leaves it short
	if err != nil || h.OpCode != want || int64(len(payload)) != h.Length {
		c.t.Fatalf("got the frame %+v with %.100q, %v; want type %d", h, payload, err, want)
	}
	return payload
}

func (c webClient) receives(want string) {
	c.t.Helper()
	var got []byte
	for want = strings.ReplaceAll(want, "|", "\r\n"); len(got) < len(want); {
		got = append(got, c.next(ws.OpBinary)...)
	}
	if string(got) != want {
		c.t.Fatalf("got %.200q, want %.200q", got, want)
	}
}

func (c webClient) closesWith(want ws.StatusCode) {
	c.t.Helper()
	if got, reason := ws.ParseCloseFrameData(c.next(ws.OpClose)); got != want {
		c.t.Errorf("closed with %d %q, want %d", got, reason, want)
	}
	c.endsWith("")
}

// Goal: only listed origins and clients without one get a WebSocket, and a request is bounded in size and time. Method: a table of
// requests, and one that never ends.
func TestWebSocketHandshake(t *testing.T) {
	origins, err := ParseOrigins([]string{"HTTPS://App.example:443/", "http://[::1]:3000"})
	if err != nil {
		t.Fatal(err)
	}
	withWebSockets(t, Options{Origins: origins}, func(t *testing.T, g webGateway) {
		for rest, want := range map[string]int{
			"|": 101, "Origin: https://app.example||": 101, "origin: http://[::1]:3000||": 101,
			"Sec-WebSocket-Extensions: permessage-deflate||": 101, "Cookie: " + strings.Repeat("x", 15<<10) + "||": 101,
			"Origin: http://app.example||": 403, "Origin: https://app.example:8443||": 403, "Origin: https://app.example.evil.test||": 403,
			"Origin: null||": 403, "Origin:||": 403, "Origin: https://app.example|Origin: https://evil.test||": 403,
			"Origin: http://node.example||":                 403, // as after DNS rebinding
			"Cookie: " + strings.Repeat("x", 16<<10) + "||": 431, "|PING|": 400,
		} {
			response := g.dialWeb().ask(upgradeRequest + rest)
			if response.StatusCode != want || response.Header.Get("Sec-WebSocket-Extensions") != "" {
				t.Errorf("%.60q: %s %v, want %d", rest, response.Status, response.Header, want)
			}
		}
	})
	withWebSockets(t, Options{}, func(t *testing.T, g webGateway) {
		response := g.dialWeb().ask(upgradeRequest + "Origin: http://localhost||")
		if body, _ := io.ReadAll(response.Body); !bytes.Contains(body, []byte("nats.websocket_origins")) {
			t.Errorf("without a list: %s, %s", response.Status, body)
		}
		slow := g.dialWeb()
		for range 20 {
			slow.say("G")
			<-time.After(time.Second)
		}
		g.hasEnded(map[Cause]int{CauseLogin: 1, CauseTimeout: 1})
	})
}

// Goal: a list has nothing that no browser would send. Method: a table.
func TestInvalidOrigins(t *testing.T) {
	for _, entry := range []string{
		"", "null", "app.example", "localhost:3000", "https://*.example", "https://app.example/shop", "https://me@app.example", "https://",
		"wss://app.example", "https://app.example:70000", "https://bücher.example", "https://app.example?", "://app.example",
	} {
		if _, err := ParseOrigins([]string{entry}); err == nil {
			t.Errorf("%q is accepted", entry)
		}
	}
}

// Goal: frames may divide operations anywhere, and the reader's deadlines may pass anywhere in a frame. Method: a TCP client and a
// WebSocket exchange the largest message; then frames arrive byte by byte, while a deadline passes every second.
func TestWebSocketCarriesAStream(t *testing.T) {
	withWebSockets(t, Options{PingInterval: time.Hour}, func(t *testing.T, g webGateway) {
		c, tcp := g.open(), g.connect(terse+"SUB a 1|").works()
		large := publish("a", 1<<20)
		c.send(frame(ws.OpText, true, terse+"SUB a"), frame(ws.OpBinary, false, " 1|"+large[:99]), frame(ws.OpContinuation, true, large[99:]))
		tcp.gets(delivery("a", 1<<20))
		c.receives(delivery("a", 1<<20))
		for _, b := range slices.Concat(frame(ws.OpBinary, false, "PI"), frame(ws.OpPing, true, "here?"), frame(ws.OpContinuation, true, "NG|")) {
			c.send([]byte{b})
			<-time.After(trimInterval)
		}
		if pong := c.next(ws.OpPong); string(pong) != "here?" {
			t.Errorf("the pong has %q", pong)
		}
		c.receives("PONG|")
		c.send(frame(ws.OpBinary, true, "UNSUB 1|"+publish("a", 1)), frame(ws.OpClose, true, ""))
		c.closesWith(ws.StatusNormalClosure)
		tcp.gets(delivery("a", 1))
		g.hasEnded(map[Cause]int{CauseClient: 1})
	})
}

// Goal: frames that are invalid, too large or only cost work close their connection with the reason. Method: a table.
func TestWebSocketRefusesFrames(t *testing.T) {
	header := func(h ws.Header) []byte { return ws.MustCompileFrame(ws.Frame{Header: h}) }
	begun, pongs := frame(ws.OpBinary, false, "P"), bytes.Repeat(frame(ws.OpPong, true, ""), 10)
	for name, c := range map[string]struct {
		sent []byte
		want ws.StatusCode
	}{
		"unmasked":        {header(ws.Header{Fin: true, OpCode: ws.OpBinary}), ws.StatusProtocolError},
		"compressed":      {header(ws.Header{Fin: true, OpCode: ws.OpBinary, Masked: true, Rsv: 4}), ws.StatusProtocolError},
		"long ping":       {frame(ws.OpPing, true, strings.Repeat("x", 126)), ws.StatusProtocolError},
		"nested message":  {slices.Concat(begun, begun), ws.StatusProtocolError},
		"huge frame":      {header(ws.Header{OpCode: ws.OpBinary, Masked: true, Length: 1 << 62}), ws.StatusMessageTooBig},
		"huge message":    {slices.Concat(begun, header(ws.Header{Masked: true, Length: maxMessageBytes})), ws.StatusMessageTooBig},
		"hidden pongs":    {bytes.Repeat(slices.Concat(frame(ws.OpBinary, true, "PONG|"), pongs), 200), ws.StatusPolicyViolation},
		"empty fragments": {slices.Concat(begun, bytes.Repeat(frame(ws.OpContinuation, false, ""), maxEmptyFrames+1)), ws.StatusPolicyViolation},
	} {
		t.Run(name, func(t *testing.T) {
			withWebSockets(t, Options{}, func(_ *testing.T, g webGateway) {
				client := g.open()
				go client.send(c.sent) // the gateway may stop reading it
				client.closesWith(c.want)
				g.hasEnded(map[Cause]int{CauseMalformed: 1})
			})
		})
	}
}

// Goal: pings do not pile up output, and a client that reads nothing is cut off. Method: pings for a minute, just within their limit.
func TestWebSocketPingsWithoutReading(t *testing.T) {
	withWebSockets(t, Options{}, func(t *testing.T, g webGateway) {
		c := g.open()
		c.send(frame(ws.OpBinary, true, terse))
		for range 60 {
			c.send(bytes.Repeat(frame(ws.OpPing, true, "x"), maxEmptyFrames))
			if <-time.After(time.Second); g.used() != 0 {
				t.Fatalf("%d bytes are held", g.used())
			}
		}
		g.hasEnded(map[Cause]int{CauseSlow: 1})
	})
}

// Goal: both listeners share the slots, and a WebSocket learns that the node stops. Method: a limit of two.
func TestWebSocketSharesTheSlots(t *testing.T) {
	withWebSockets(t, Options{MaxConnections: 2}, func(t *testing.T, g webGateway) {
		g.connect(terse).works()
		admitted, refused := g.open(), g.open()
		if !strings.Contains(refused.info, "-ERR 'maximum connections exceeded'") { // else it has come with the INFO
			refused.receives("-ERR 'maximum connections exceeded'|")
		}
		refused.closesWith(ws.StatusNormalClosure)
		go g.stop()
		admitted.closesWith(ws.StatusGoingAway)
	})
}

// Goal: the decoder never panics, and its result does not depend on how the bytes are divided. Method: all at once, and in pieces.
func FuzzFrames(f *testing.F) {
	long := frame(ws.OpBinary, false, publish("a", 200))
	f.Add(slices.Concat(long, frame(ws.OpPing, true, ""), frame(ws.OpContinuation, true, "")), uint8(0))
	f.Add(slices.Concat(frame(ws.OpText, true, "PING|"), frame(ws.OpClose, true, "")), uint8(4))
	f.Fuzz(func(t *testing.T, sent []byte, step uint8) {
		decode := func(size int) (data []byte, err error) {
			var d frameDecoder
			for piece := range slices.Chunk(bytes.Clone(sent), size) {
				n, err := d.decode(time.Time{}, piece)
				if data = append(data, piece[:n]...); err != nil {
					return data, err
				}
			}
			return data, nil
		}
		whole, wholeErr := decode(len(sent) + 1)
		if parts, partsErr := decode(int(step) + 1); !bytes.Equal(whole, parts) || !errors.Is(partsErr, wholeErr) {
			t.Errorf("at once %q, %v; in pieces %q, %v", whole, wholeErr, parts, partsErr)
		}
	})
}
