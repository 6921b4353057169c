package http

import (
	"bufio"
	"fmt"
	"io"
	"net"
	nethttp "net/http"
	"testing"
	"time"

	"golang.org/x/net/http2"
)

func openEcho(t *testing.T) *door {
	return open(t, Options{Routes: func(mux *nethttp.ServeMux, _ Who) {
		mux.HandleFunc("POST /", func(w nethttp.ResponseWriter, r *nethttp.Request) { _, _ = io.Copy(w, r.Body) })
	}})
}

// Goal: a listener without TLS serves HTTP/2 with prior knowledge. Method: a client that has no other protocol.
func TestPriorKnowledge(t *testing.T) {
	transport := &nethttp.Transport{Protocols: new(nethttp.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	response, err := (&nethttp.Client{Transport: transport}).Get("http://" + openEcho(t).addr + "/healthz")
	if err != nil || response.ProtoMajor != 2 || response.StatusCode != nethttp.StatusOK {
		t.Fatalf("got %+v, %v", response, err)
	}
	_ = response.Body.Close()
}

// Goal: a request to a SQL route is upgraded and answered on stream 1, and the connection ends with the listener; other offers are
// answered in HTTP/1.1. Method: requests and frames written by hand.
func TestUpgrade(t *testing.T) {
	d := openEcho(t)
	conn, err := net.Dial("tcp", d.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(limit))
	in := bufio.NewReader(conn)
	for _, c := range []struct {
		path, settings string
		status         int
	}{{"/other", "AAMAAABk", 200}, {"/ksql", "AAMA", 200}, {"/ksql", "AAMAAABk", 101}} {
		_, _ = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n"+
			"HTTP2-Settings: %s\r\nContent-Length: 5\r\n\r\nhello", c.path, c.settings)
		response, err := nethttp.ReadResponse(in, nil)
		if err != nil || response.StatusCode != c.status {
			t.Fatalf("%+v: got %+v, %v", c, response, err)
		}
		_ = response.Body.Close()
	}
	_, _ = io.WriteString(conn, http2.ClientPreface)
	frames := http2.NewFramer(conn, in)
	_ = frames.WriteSettings()
	var echo string
	var goAway bool
	for frame, err := frames.ReadFrame(); err == nil; frame, err = frames.ReadFrame() {
		if data, ok := frame.(*http2.DataFrame); ok && data.StreamID == 1 {
			echo += string(data.Data())
			d.stop()
		}
		goAway = goAway || frame.Header().Type == http2.FrameGoAway
	}
	if echo != "hello" || !goAway {
		t.Errorf("stream 1 has %q; GOAWAY: %t", echo, goAway)
	}
}
