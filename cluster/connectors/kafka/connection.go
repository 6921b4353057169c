package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// viaHeader is added with the ID of each cluster that a record is copied from.
const viaHeader = "ms-via"

// retryTime covers a leader change. A longer outage ends the task attempt, so that the status shows it.
const retryTime = 5 * time.Second

func keys(own ...connect.Key) []connect.Key {
	return slices.Concat([]connect.Key{
		{Name: "bootstrap.servers", Type: connect.List, Required: true, Doc: "brokers of the other cluster, each as host:port"},
	}, own, []connect.Key{
		{Name: "drop.returning", Type: connect.Bool, Default: "true", Doc: "skip records that have already been in the destination cluster"},
		{
			Name: "security.protocol", Default: "plaintext", Choices: []string{"plaintext", "ssl", "sasl_plaintext", "sasl_ssl"},
			Doc: "whether to use TLS, and SASL",
		},
		{
			Name: "sasl.mechanism", Default: mechanismPlain, Doc: "how to log in",
			Choices: []string{mechanismPlain, mechanismSCRAM256, mechanismSCRAM512, mechanismOAuth, mechanismIAM},
		},
	}, messages.AuthKeys(), oauthKeys(), iamKeys())
}

func server(c connect.Config, address string) (messages.Server, []connect.Problem) {
	return messages.NewServer(c, address, c["security.protocol"] == "ssl" || c["security.protocol"] == "sasl_ssl")
}

func validateConnection(c connect.Config) []connect.Problem {
	seeds := c.List("bootstrap.servers")
	bad := func(seed string) bool {
		host, port, err := net.SplitHostPort(seed)
		_, wrong := strconv.ParseUint(port, 10, 16)
		return err != nil || wrong != nil || host == "" || strings.ContainsAny(host, "/@")
	}
	if len(seeds) == 0 || slices.ContainsFunc(seeds, bad) {
		return connect.Problemf("bootstrap.servers", "takes host:port, or several separated by commas")
	}
	if problems := validateSASL(c); problems != nil {
		return problems
	}
	_, problems := server(c, seeds[0])
	return problems
}

// connection is a client of the other cluster. The zero value can be closed.
type connection struct {
	client    *kgo.Client
	clusterID string
	end       context.CancelFunc
}

// open returns when the other cluster has responded. The error is a connect.Problem.
func (c *connection) open(ctx context.Context, t connect.Task, more ...kgo.Opt) (err error) {
	var clientCtx context.Context
	clientCtx, c.end = context.WithCancel(ctx)
	options := append([]kgo.Opt{
		kgo.WithContext(clientCtx), kgo.SeedBrokers(t.Config.List("bootstrap.servers")...), kgo.DisableClientMetrics(),
		kgo.ClientID(fmt.Sprintf("millstream-%s-%d", t.Connector, t.Number)), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryTimeout(retryTime),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			s, problems := server(t.Config, address)
			if problems != nil {
				return nil, problems[0]
			}
			return s.Dial(ctx, t)
		}),
	}, more...)
	mechanism, problems := newMechanism(t)
	if problems != nil {
		return problems[0]
	}
	if mechanism != nil {
		options = append(options, kgo.SASL(mechanism))
	}
	if c.client, err = kgo.NewClient(options...); err == nil {
		err = c.handshake(ctx)
	}
	if err != nil {
		return blame(t.Config, err)
	}
	return nil
}

func (c *connection) handshake(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, messages.Timeout)
	defer cancel()
	ask := kmsg.NewPtrMetadataRequest()
	ask.Topics = []kmsg.MetadataRequestTopic{} // none; nil would be all
	answer, err := ask.RequestWith(ctx, c.client)
	if err == nil && answer.ClusterID != nil {
		c.clusterID = *answer.ClusterID
	}
	return err
}

// Close abandons requests in flight.
func (c *connection) Close() error {
	if c.end != nil {
		c.end()
	}
	if c.client != nil {
		c.client.Close()
	}
	return nil
}

// isOwn reports whether the other cluster is the connector's own.
func (c *connection) isOwn(t connect.Task) bool {
	return c.clusterID != "" && c.clusterID == t.ClusterID
}

// check connects, and then runs the further checks in more.
func check(ctx context.Context, t connect.Task, more func(*connection) []connect.Problem) []connect.Problem {
	var c connection
	defer func() { _ = c.Close() }()
	if problem, ok := errors.AsType[connect.Problem](c.open(ctx, t)); ok {
		return []connect.Problem{problem}
	}
	return more(&c)
}

// hasLeft reports whether a record has been copied from a cluster before.
func hasLeft(headers []record.Header, clusterID string) bool {
	return clusterID != "" && slices.ContainsFunc(headers, func(h record.Header) bool {
		return h.Key == viaHeader && string(h.Value) == clusterID
	})
}
