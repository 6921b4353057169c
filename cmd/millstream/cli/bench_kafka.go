package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// kafka makes the Kafka door of a bench: it measures any server of the protocol, by a client that is not of this project.
// It blocks until the server answers, at most a few seconds, so that a wrong address is told at once.
func (b *bench) kafka(writes bool) (benchDoor, error) {
	if b.s.mechanism = strings.ToLower(b.c.String("mechanism")); !slices.Contains(mechanisms, b.s.mechanism) {
		return nil, usage("--mechanism %q is unknown", b.c.String("mechanism")).hint("%s", strings.Join(mechanisms, ", "))
	}
	w, err := b.s.wayTo(b.c.String(kafkaDoor.flag), kafkaDoor)
	if err != nil {
		return nil, err
	}
	k := load.Kafka{
		Brokers: strings.Split(w.addr, ","),
		Connect: slices.Clip(append(w.kafka(b.s.mechanism), kgo.ClientID("millstream"), kgo.DialTimeout(dialTimeout))),
	}
	if writes {
		if k.Options, err = kafkaOptions(b.c); err != nil {
			return nil, err
		}
		b.Acks, b.Compression = b.c.String("acks"), b.c.String("compression")
	}
	cl, err := kgo.NewClient(append(k.Connect, kgo.SeedBrokers(k.Brokers...))...)
	if err != nil {
		return nil, usage("these options do not go together").because("%v", err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(b.c.Context, dialTimeout+time.Second)
	defer cancel()
	if err := cl.Ping(ctx); err != nil {
		if b.c.Context.Err() != nil {
			return nil, b.c.Context.Err()
		}
		return nil, w.kafkaUnanswered(b.c.Context, err)
	}
	return k, nil
}

const plainMechanism = "plain"

// mechanisms are those of SASL for a password; the first is the default.
var mechanisms = []string{"scram-sha-512", "scram-sha-256", plainMechanism}

// kafka is the way in at a Kafka door.
func (w way) kafka(mechanism string) (opts []kgo.Opt) {
	if w.tls != nil {
		opts = append(opts, kgo.DialTLSConfig(w.tls))
	} else if w.token != "" || w.user != "" && mechanism == plainMechanism {
		opts = append(opts, kgo.Dialer(dialLoopback))
	}
	switch password := (scram.Auth{User: w.user, Pass: w.password}); {
	case w.token != "":
		opts = append(opts, kgo.SASL(oauth.Auth{Token: w.token}.AsMechanism()))
	case w.user == "":
	case mechanism == plainMechanism:
		opts = append(opts, kgo.SASL(plain.Auth{User: w.user, Pass: w.password}.AsMechanism()))
	case mechanism == mechanisms[0]:
		opts = append(opts, kgo.SASL(password.AsSha512Mechanism()))
	default:
		opts = append(opts, kgo.SASL(password.AsSha256Mechanism()))
	}
	return opts
}

// dialLoopback keeps a secret in plain text on this machine, whichever addresses a server names for its brokers.
func dialLoopback(ctx context.Context, network, addr string) (net.Conn, error) {
	if !onLoopback(addr) {
		return nil, fmt.Errorf("no password or token is sent to %s without TLS", addr)
	}
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, addr)
}

// kafkaUnanswered says why the first request to a Kafka door has failed.
func (w way) kafkaUnanswered(ctx context.Context, err error) *failure {
	why := oneLine(err.Error())
	if errors.Is(err, kerr.UnsupportedSaslMechanism) || errors.Is(err, kerr.IllegalSaslState) {
		return w.loginRefused(why).hint("another --mechanism, or no login where the server asks for none")
	}
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		return w.loginRefused(why)
	}
	if f := w.atOdds(ctx); f != nil {
		return f
	}
	if w.user == "" && w.token == "" && w.answersKafka(ctx) { // such a door hangs up on who has not logged in
		return w.loginRefused("it answers the first question of Kafka's protocol, and hangs up at the second")
	}
	if errors.Is(err, io.EOF) {
		why = "it closed the connection: is that a Kafka listener?"
	}
	return fail(exitUnreachable, "no node answers at "+w.addr).because("%s", why).
		hint("start one with `millstream dev`, or name another with --%s", kafkaDoor.flag)
}

// kafkaOptions are what produceOptions are, for the Kafka door. The bound on what is in flight is the driver's own; a batch
// goes when the one before has gone.
func kafkaOptions(c *urfave.Context) ([]kgo.Opt, error) {
	if _, err := produceOptions(c); err != nil { // the same words are refused
		return nil, err
	}
	codec := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}[c.String("compression")]
	opts := []kgo.Opt{
		kgo.AllowAutoTopicCreation(), kgo.RecordDeliveryTimeout(c.Duration("timeout")), kgo.MaxBufferedBytes(64 << 20),
		kgo.ProducerLinger(0), kgo.MaxBufferedRecords(c.Int("in-flight") + 1), kgo.ProducerBatchCompression(codec),
	}
	switch c.String("acks") {
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	}
	return opts, nil
}

// kafkaRefused is refused for an error that came through the Kafka door.
func kafkaRefused(what string, err error) *failure {
	f := refused(what, err)
	if errors.Is(err, kgo.ErrRecordTimeout) {
		f.code = exitUnreachable
		return f.because("no answer within the time limit")
	}
	var ke *kerr.Error
	if !errors.As(err, &ke) {
		return f
	}
	f.because("%s: %s", strings.ToLower(strings.ReplaceAll(ke.Message, "_", " ")), ke.Description)
	switch ke.Code {
	case kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code:
		f.code = exitNotFound
	case kerr.TopicAlreadyExists.Code:
		f.code = exitConflict
	case kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code:
		f.code = exitDenied
		f = f.hint("`millstream acl why` names the rule that is missing")
	case kerr.SaslAuthenticationFailed.Code:
		f.code = exitDenied
	case kerr.RequestTimedOut.Code, kerr.LeaderNotAvailable.Code, kerr.NotLeaderForPartition.Code,
		kerr.BrokerNotAvailable.Code, kerr.NotController.Code:
		f.code = exitUnreachable
	}
	return f
}
