//go:build integration

package nats

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	natsd "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
)

const (
	webOrigin   = "https://app.example"
	webPatience = time.Minute
)

// webServer is a server with a WebSocket listener, and the user admin.
type webServer struct {
	url, tcp string
	tls      *tls.Config // nil for ws://
	password string      // empty: there is no authentication
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s webServer) dial(url string, options ...nats.Option) (*nats.Conn, error) {
	if s.tls != nil {
		options = slices.Insert(options, 0, nats.Secure(s.tls.Clone()))
	}
	return nats.Connect(url, append(options, nats.Timeout(webPatience), nats.NoReconnect())...)
}

func (s webServer) asAdmin(t *testing.T, url string, options ...nats.Option) *nats.Conn {
	t.Helper()
	if s.password != "" {
		options = append(options, nats.UserInfo("admin", s.password))
	}
	conn, err := s.dial(url, options...)
	succeed(t, err)
	t.Cleanup(conn.Close)
	return conn
}

func startWebNode(t *testing.T, k *harness.Keys) (webServer, *harness.Server) {
	options := []string{"--nats-websocket-listen", "127.0.0.1:0", "--nats-websocket-origins", webOrigin}
	if k == nil {
		s := harness.StartServer(t, t.TempDir(), options...)
		return webServer{url: "ws://" + s.WebSocket(), tcp: s.NATS()}, s
	}
	s := harness.StartServer(t, t.TempDir(), append(options, k.Options()...)...)
	return webServer{"wss://" + s.WebSocket(), s.NATS(), k.TLS(), k.Admin}, s
}

func startWebPeer(t *testing.T, k *harness.Keys) webServer {
	o := &natsd.Options{Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: t.TempDir(), NoSigs: true}
	o.Websocket = natsd.WebsocketOpts{Host: "127.0.0.1", Port: -1, NoTLS: k == nil, AllowedOrigins: []string{webOrigin}}
	var s webServer
	if k != nil {
		pair, err := tls.LoadX509KeyPair(k.Cert, k.Key)
		succeed(t, err)
		o.TLSConfig, o.TLSTimeout = &tls.Config{Certificates: []tls.Certificate{pair}}, webPatience.Seconds()
		o.Websocket.TLSConfig, o.Username, o.Password, o.AuthTimeout = o.TLSConfig, "admin", k.Admin, webPatience.Seconds()
		s.tls, s.password = k.TLS(), k.Admin
	}
	peer, err := natsd.NewServer(o)
	succeed(t, err)
	peer.Start()
	t.Cleanup(func() { peer.Shutdown(); peer.WaitForShutdown() })
	if !peer.ReadyForConnections(webPatience) {
		t.Fatal("nats-server is not ready")
	}
	s.url, s.tcp = peer.WebsocketURL(), peer.Addr().String()
	return s
}

// Goal: nats.go works over ws:// and wss:// as it does with nats-server. Method: the same steps against both, without security, and
// with TLS and a password.
func TestWebSocketAsNATSServer(t *testing.T) {
	for scheme, k := range map[string]*harness.Keys{"ws": nil, "wss": harness.NewKeys(t)} {
		node, _ := startWebNode(t, k)
		for name, s := range map[string]webServer{"millstream": node, "nats-server": startWebPeer(t, k)} {
			t.Run(scheme+"/"+name, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), webPatience)
				defer cancel()
				s.checkCore(ctx, t)
				s.checkJetStream(ctx, t)
				s.checkHandshake(ctx, t)
				_, err := s.dial(s.url, nats.UserInfo("admin", "wrong"))
				for name == "nats-server" && errors.Is(err, nats.ErrTLS) && ctx.Err() == nil { // it may close while the client still writes
					_, err = s.dial(s.url, nats.UserInfo("admin", "wrong"))
				}
				if k != nil && !errors.Is(err, nats.ErrAuthorization) {
					t.Errorf("with a wrong password: %v", err)
				}
			})
		}
	}
}

// checkCore has a WebSocket ask a TCP client, and receive its own burst. The client offers compression, and adds a proxy's path.
func (s webServer) checkCore(ctx context.Context, t *testing.T) {
	web, tcp := s.asAdmin(t, s.url, nats.Compression(true), nats.ProxyPath("/nats")), s.asAdmin(t, s.tcp)
	_, err := tcp.Subscribe("echo", func(m *nats.Msg) { _ = m.Respond(m.Data) }) // a lost reply fails the request
	succeed(t, cmp.Or(err, tcp.Flush()))
	for _, size := range []int{0, 100, 2040, 70_000, 1 << 20} {
		sent := bytes.Repeat([]byte{0xff}, size)
		if reply, err := web.RequestWithContext(ctx, "echo", sent); err != nil || !bytes.Equal(reply.Data, sent) {
			t.Fatalf("a request of %d bytes: %v", size, err)
		}
	}
	if _, err := web.RequestWithContext(ctx, "nobody", nil); !errors.Is(err, nats.ErrNoResponders) {
		t.Errorf("a request to nobody: %v", err)
	}
	const burst = 20_000
	numbers, err := web.SubscribeSync("numbers")
	succeed(t, err)
	for i := range burst {
		succeed(t, web.Publish("numbers", fmt.Append(nil, i)))
	}
	for i := range burst {
		if m, err := numbers.NextMsgWithContext(ctx); err != nil || string(m.Data) != fmt.Sprint(i) {
			t.Fatalf("message %d: %v, %v", i, m, err)
		}
	}
}

func (s webServer) checkJetStream(ctx context.Context, t *testing.T) {
	js, err := jetstream.New(s.asAdmin(t, s.url))
	succeed(t, err)
	stream, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "orders", Subjects: []string{"orders.>"}})
	succeed(t, err)
	_, err = js.Publish(ctx, "orders.eu", []byte("a lamp"))
	succeed(t, err)
	consumer, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "shipping"})
	succeed(t, err)
	m, err := consumer.Next(jetstream.FetchContext(ctx))
	succeed(t, err)
	if err := m.DoubleAck(ctx); err != nil || string(m.Data()) != "a lamp" {
		t.Errorf("consumed %q, %v", m.Data(), err)
	}
	bucket, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "settings"})
	succeed(t, err)
	watcher, err := bucket.Watch(ctx, "colour", jetstream.UpdatesOnly())
	succeed(t, err)
	_, err = bucket.PutString(ctx, "colour", "red")
	succeed(t, err)
	stored, err := bucket.Get(ctx, "colour")
	succeed(t, err)
	if watched := <-watcher.Updates(); watched == nil || string(watched.Value()) != "red" || string(stored.Value()) != "red" {
		t.Errorf("watched %v, stored %v", watched, stored)
	}
}

// checkHandshake tries origins, and reads the first INFO, which browsers' clients expect in a message of its own.
func (s webServer) checkHandshake(ctx context.Context, t *testing.T) {
	for origin, allowed := range map[string]bool{
		webOrigin: true, webOrigin + ":443": true, webOrigin + ":444": false, "http://app.example": false, "null": false,
		strings.Replace(s.url, "ws", "http", 1): false,
	} {
		conn, early, _, err := ws.Dialer{TLSConfig: s.tlsFor(), Header: ws.HandshakeHeaderHTTP{"Origin": {origin}}}.Dial(ctx, s.url)
		if !allowed {
			if !errors.Is(err, ws.StatusError(http.StatusForbidden)) {
				t.Errorf("origin %s: %v", origin, err)
			}
			continue
		}
		succeed(t, err)
		var from io.Reader = conn
		if early != nil {
			from = early
		}
		first, err := ws.ReadHeader(from)
		succeed(t, err)
		payload, err := io.ReadAll(io.LimitReader(from, first.Length))
		var info struct {
			TLS  bool `json:"tls_required"`
			Auth bool `json:"auth_required"`
		}
		succeed(t, cmp.Or(err, json.Unmarshal(bytes.TrimPrefix(payload, []byte("INFO")), &info), conn.Close()))
		if secured := s.tls != nil; first.OpCode != ws.OpBinary || info.TLS != secured || info.Auth != secured {
			t.Errorf("the first frame is %+v with %s", first, payload)
		}
	}
}

func (s webServer) tlsFor() *tls.Config {
	config := s.tls.Clone()
	if config != nil {
		config.ServerName = "127.0.0.1"
	}
	return config
}

// Goal: certificates, tokens and ACLs hold as over TCP, and a client without TLS is told so. Method: a user who may publish to one
// subject.
func TestWebSocketSecurity(t *testing.T) {
	k := harness.NewKeys(t)
	s, node := startWebNode(t, k)
	admin, err := remote.Dial(t.Context(), node.GRPC(), remote.WithTLS(k.TLS()), remote.WithPassword("admin", k.Admin))
	succeed(t, err)
	defer func() { _ = admin.Close() }()
	succeed(t, admin.CreateRules(t.Context(), harness.Rules("ann", access.Subject, "news", access.Write)...))
	subscriber := s.asAdmin(t, s.tcp)
	all, err := subscriber.SubscribeSync("*")
	succeed(t, cmp.Or(err, subscriber.Flush()))
	for way, credentials := range map[string]nats.Option{
		"certificate": nats.ClientCert(k.Client("ann")), "token": nats.Token(k.Token("ann", time.Hour)),
	} {
		conn, err := s.dial(s.url, credentials, nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
		succeed(t, err)
		succeed(t, cmp.Or(conn.Publish("secret", nil), conn.Publish("news", []byte(way)), conn.Flush()))
		if !errors.Is(conn.LastError(), nats.ErrPermissionViolation) {
			t.Errorf("%s: a denied publish gets %v", way, conn.LastError())
		}
		conn.Close()
		if m, err := all.NextMsg(webPatience); err != nil || string(m.Data) != way {
			t.Errorf("%s: the subscriber gets %v, %v", way, m, err)
		}
	}
	if _, err := s.dial(s.url); !errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("without credentials: %v", err)
	}
	if _, _, _, err := ws.Dial(t.Context(), "ws://"+node.WebSocket()); !errors.Is(err, ws.StatusError(http.StatusBadRequest)) {
		t.Errorf("without TLS: %v", err)
	}
}
