package main

import (
	"context"
	"errors"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// Goal: the NATS client of `millstream bench` works against nats-server too. Method: that server in this process, with a
// password; more messages than two pulls bring, read concurrently with the writer and again from the start.
func TestBenchDoorAtNATSServer(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := natsserver.NewServer(&natsserver.Options{
		Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: t.TempDir(), Username: "u", Password: "right", NoSigs: true,
	})
	must(err)
	s.Start()
	defer s.WaitForShutdown()
	defer s.Shutdown()
	if !s.ReadyForConnections(time.Minute) {
		t.Fatal("nats-server does not start")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	d := load.NATS{Address: s.Addr().String(), Timeout: time.Minute}
	if err := d.Ping(); !errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("without a login: %v", err)
	}
	d.Connect = []nats.Option{nats.UserInfo("u", "right")}
	must(d.Create(ctx, 1, "s"))
	w, err := d.Writer(ctx, "s")
	must(err)
	defer w.Close()
	must(w.Put(ctx, []byte("before")))
	if err := w.Put(ctx, make([]byte, 2<<20)); !errors.Is(err, nats.ErrMaxPayload) {
		t.Errorf("two megabytes: %v", err)
	}
	beside, err := d.ReaderFromEnd(ctx, "s")
	must(err)
	defer beside.Close()
	writing := &load.Writing{Writers: []load.Writer{w}, ValueBytes: 100, InFlight: 1000, Rate: 24_000, Timed: true, For: time.Second / 2}
	_, _, err = load.EndToEnd(ctx, writing, beside, true, time.Minute)
	must(err)
	held, err := d.Length(ctx, "s")
	must(err)
	again, err := d.Reader(ctx, "s")
	must(err)
	defer again.Close()
	for left := held; left > 0; {
		must(again.Read(ctx, func([]byte) error { left--; return nil }))
	}
	must(d.Delete(ctx, "s"))
	if _, err := d.Length(ctx, "s"); !errors.Is(err, jetstream.ErrStreamNotFound) || held < 2 {
		t.Errorf("%d were held; after the deletion: %v", held, err)
	}
	t.Log(held, "messages")
}
