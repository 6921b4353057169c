package kafka

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	// lanes limits the fetches, and the produce requests, in flight to one broker. A broker handles one request per connection at
	// a time, and a franz-go client has one connection for each request type, so each lane is a separate client.
	lanes = 8
	// askingLanes is how many of the lanes also carry all other requests.
	askingLanes = 4

	probeTimeout = 5 * time.Second
	clientID     = jobreport.ClientID
)

// clients are the lanes. They connect when they are first used.
type clients struct {
	all    []*kgo.Client
	asking [askingLanes]atomic.Int32 // requests in flight
	once   sync.Once
}

func options(c Config) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.SeedBrokers(c.Seeds...), kgo.ClientID(clientID), kgo.DisableClientMetrics(), kgo.DialTimeout(probeTimeout),
		kgo.RequestRetries(2), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
	}
	if c.TLS != nil {
		opts = append(opts, kgo.DialTLSConfig(c.TLS))
	}
	if c.SASL != nil {
		opts = append(opts, kgo.SASL(c.SASL))
	}
	return opts
}

func newClient(c Config, more ...kgo.Opt) (*kgo.Client, error) {
	if len(c.Seeds) == 0 {
		return nil, fault.New(fault.InvalidConfig, "there is no address of a broker").WithHint("give one such as localhost:9092")
	}
	client, err := kgo.NewClient(append(options(c), more...)...)
	if err != nil {
		return nil, fault.New(fault.InvalidConfig, "address %q: %w", strings.Join(c.Seeds, ","), err).
			WithHint("give host:port, such as localhost:9092")
	}
	return client, nil
}

// NewClient returns a client with its own connections, for requests that block. The caller closes it.
func (p *Port) NewClient() (*kgo.Client, error) { return newClient(p.c) }

// versions returns the newest version of each request that the port can fill in; all of them identify topics by name. For
// transactions, the version also selects the protocol (KIP-890).
func versions(bumps bool) *kversion.Versions {
	v := kversion.Stable()
	newest := map[kmsg.Key]int16{
		kmsg.Produce: 12, kmsg.EndTxn: 5, kmsg.TxnOffsetCommit: 5, kmsg.InitProducerID: 5, kmsg.AddPartitionsToTxn: 3,
		kmsg.Fetch: 12, kmsg.ListOffsets: 7, kmsg.OffsetCommit: 8, kmsg.OffsetFetch: 7, kmsg.DeleteTopics: 5,
	}
	if !bumps {
		newest[kmsg.Produce], newest[kmsg.EndTxn], newest[kmsg.TxnOffsetCommit] = 11, 4, 4
	}
	for key, version := range newest {
		v.SetMaxKeyVersion(key.Int16(), version)
	}
	return v
}

func (cs *clients) open(c Config, bumps bool) error {
	known := kgo.MaxVersions(versions(bumps))
	for range lanes {
		client, err := newClient(c, known)
		if err != nil {
			return err
		}
		cs.all = append(cs.all, client)
	}
	return nil
}

func (cs *clients) close() {
	cs.once.Do(func() {
		for _, client := range cs.all {
			client.Close()
		}
	})
}

// anyBroker lets the client route a request: to a coordinator, to the controller, or to any broker.
const anyBroker = -1

// ask sends a request on the least busy lane.
func ask[R kmsg.Response](ctx context.Context, p *Port, broker int32, req kmsg.Request) (R, error) {
	cs, lane := &p.clients, 0
	for i := range cs.asking {
		if cs.asking[i].Load() < cs.asking[lane].Load() {
			lane = i
		}
	}
	cs.asking[lane].Add(1)
	defer cs.asking[lane].Add(-1)
	return askOn[R](ctx, cs.all[lane], broker, req)
}

func askOn[R kmsg.Response](ctx context.Context, client *kgo.Client, broker int32, req kmsg.Request) (none R, err error) {
	var resp kmsg.Response
	switch {
	case ctx.Err() != nil:
		err = ctx.Err()
	case broker == anyBroker:
		resp, err = client.Request(ctx, req)
	default:
		resp, err = client.Broker(int(broker)).Request(ctx, req)
	}
	if err != nil {
		client.ForceMetadataRefresh() // the broker may have another address now
		return none, requestError(err, "request "+kmsg.NameForKey(req.Key()))
	}
	return resp.(R), nil
}

// probe checks that a cluster is reachable, and whether it supports transaction protocol 2 (KIP-890).
func probe(ctx context.Context, c Config) (bumps bool, err error) {
	client, err := newClient(c)
	if err != nil {
		return false, err
	}
	defer client.Close()
	at := strings.Join(c.Seeds, ",")
	if _, err := firstResponse(ctx, client.SeedBrokers()); err != nil {
		return false, probeError(ctx, c, at, err)
	}
	brokers := kmsg.NewPtrMetadataRequest()
	brokers.Topics = []kmsg.MetadataRequestTopic{}
	within, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	if _, err := brokers.RequestWith(within, client); err != nil { // ApiVersions needs no authentication
		return false, probeError(ctx, c, at, err)
	}
	a, err := firstResponse(ctx, client.DiscoveredBrokers())
	if err != nil {
		return false, fault.New(fault.Unreachable, "%s responds, but not at the addresses that it gives for its brokers: %w", at, err).
			WithHint("have the brokers advertise addresses that this machine reaches (Kafka: advertised.listeners)")
	}
	return slices.ContainsFunc(a.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "transaction.version" && f.MaxVersionLevel >= 2
	}), nil
}

// firstResponse sends ApiVersions to all brokers concurrently, and returns the first response.
func firstResponse(ctx context.Context, brokers []*kgo.Broker) (*kmsg.ApiVersionsResponse, error) {
	type answer struct {
		resp kmsg.Response
		err  error
	}
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	answers := make(chan answer, len(brokers))
	for _, b := range brokers {
		asking.Go(func() {
			req := kmsg.NewPtrApiVersionsRequest()
			req.ClientSoftwareName, req.ClientSoftwareVersion = clientID, "1"
			resp, err := b.Request(ctx, req)
			answers <- answer{resp, err}
		})
	}
	err := errors.New("there are no brokers")
	for range brokers {
		a := <-answers
		if err = a.err; err == nil {
			return a.resp.(*kmsg.ApiVersionsResponse), nil
		}
	}
	return nil, err
}

// probeError explains why the first request got no response, with a hint.
func probeError(ctx context.Context, c Config, at string, err error) error {
	switch refused := requestError(err, "log in at "+at); {
	case ctx.Err() != nil:
		return fault.New(fault.Unreachable, "reach %s: %w", at, ctx.Err())
	case c.TLS == nil && errors.Is(refused, fault.AuthenticationFailed) && strings.Contains(err.Error(), "TLS"):
		return fault.New(fault.AuthenticationFailed, "log in at %s: %w", at, err).WithHint("set TLS or TLSFiles")
	case !fault.CodeOf(refused).Retryable(), errors.Is(refused, fault.LoginUnavailable):
		return refused
	case errors.Is(err, syscall.ECONNREFUSED):
		return fault.New(fault.Unreachable, "nothing listens at %s: %w", at, err).
			WithHint("start a server (millstream server), or give the address of a Kafka broker")
	}
	hint := "give the Kafka port of the server (9092 by default), not its gRPC or HTTP port; "
	switch {
	case c.TLS == nil:
		hint += "set TLS and SASL if the broker wants them"
	case c.SASL == nil:
		hint += "check that it uses TLS with a certificate that is trusted here, and set SASL if it requires authentication"
	default:
		hint += "check that it uses TLS with a certificate that is trusted here, and check SASL mechanism, name and password"
	}
	return fault.New(fault.Unreachable, "no Kafka broker answers at %s: %w", at, err).WithHint("%s", hint)
}
