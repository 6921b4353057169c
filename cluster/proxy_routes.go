package cluster

import (
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/exchange"
	"github.com/millstream-io/millstream/cluster/gateway/proxy"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// proxyRoutes are those of Confluent's REST proxy.
func (m *Member) proxyRoutes(x *exchange.Door) {
	guarded := sync.OnceValue(func() broker.Port { return m.guarded(m.port()) }) // not before a request is let in
	proxy.Mount(x, proxy.Options{
		Client: func(who broker.Who, opts ...client.Option) *client.Client {
			return client.New(m.transportAs(who, guarded()), opts...)
		},
		Registry:  func(who broker.Who) registered.Registry { return m.schemasAs(who, guarded()) },
		Languages: m.config.Schemas, Instances: &m.instances, Address: m.config.AdvertisedHTTP,
	})
}
