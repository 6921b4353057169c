package restproxy

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// Options is what the routes need.
type Options struct {
	// Transport returns the transport of a client of a guarded port that acts as who.
	Transport func(who broker.Who, guarded broker.Port) client.Transport
	// Registry returns the schema registry with the permissions of who. It is not called without Languages.
	Registry func(who broker.Who) registered.Registry
	// Languages are the registry's schema languages. Without any, the formats that need a schema are rejected.
	Languages map[schema.Type]schema.Language
	// Instances keeps the consumers. Its owner closes it.
	Instances *Instances
	// Address is where clients reach this node, "host:port". Empty means the host that each request was sent to.
	Address string
}

type proxy struct {
	Options
	parsed parsedSchemas
}

// call is one admitted request.
type call struct {
	*router.Call
	p *proxy

	ownClient *client.Client // created when it is first needed
}

type routes map[string]func(*call) error

const instancePath = "/consumers/{group}/instances/{instance}"

var v2Routes = routes{
	"GET /brokers":                                       (*call).v2Brokers,
	"GET /topics":                                        (*call).v2Topics,
	"GET /topics/{topic}":                                (*call).v2Topic,
	"POST /topics/{topic}":                               (*call).v2Produce,
	"GET /topics/{topic}/partitions":                     (*call).v2Partitions,
	"GET /topics/{topic}/partitions/{partition}":         (*call).v2Partition,
	"POST /topics/{topic}/partitions/{partition}":        (*call).v2Produce,
	"GET /topics/{topic}/partitions/{partition}/offsets": (*call).v2Offsets,

	"POST /consumers/{group}":                       (*call).createInstance,
	"DELETE " + instancePath:                        onInstance((*call).deleteInstance),
	"GET " + instancePath + "/subscription":         onInstance((*call).subscription),
	"POST " + instancePath + "/subscription":        onInstance((*call).subscribe),
	"DELETE " + instancePath + "/subscription":      onInstance((*call).unsubscribe),
	"GET " + instancePath + "/assignments":          onInstance((*call).assignments),
	"POST " + instancePath + "/assignments":         onInstance((*call).assign),
	"GET " + instancePath + "/offsets":              onInstance((*call).committed),
	"POST " + instancePath + "/offsets":             onInstance((*call).commit),
	"POST " + instancePath + "/positions":           onInstance((*call).seek),
	"POST " + instancePath + "/positions/beginning": onInstance(seekTo(client.FromEarliest())),
	"POST " + instancePath + "/positions/end":       onInstance(seekTo(client.FromLatest())),
}

const (
	clusterPath   = "/v3/clusters/{cluster}"
	topicPath     = clusterPath + "/topics/{topic}"
	partitionPath = topicPath + "/partitions/{partition}"
	groupPath     = clusterPath + "/consumer-groups/{group}"
	consumerPath  = groupPath + "/consumers/{consumer}"
	inTopic       = "/{topic}/partitions/{partition}"

	// cloudPrefix precedes the v3 paths in Confluent Cloud, whose tools know no others.
	cloudPrefix = "/kafka"
)

var byPartition = by{"topic_name": "topic", "partition_id": "partition"}

var v3Routes = routes{
	"GET /v3/clusters":                                            (*call).clusters,
	"GET " + clusterPath:                                          (*call).cluster,
	"GET " + clusterPath + "/brokers":                             (*call).brokers,
	"GET " + clusterPath + "/brokers/{broker}":                    (*call).broker,
	"GET " + clusterPath + "/brokers/{broker}/partition-replicas": (*call).brokerReplicas,
	"GET " + clusterPath + "/brokers/{broker}/configs":            listOf("KafkaBrokerConfig", (*call).configsOfBroker),
	"GET " + clusterPath + "/brokers/{broker}/configs/{name}":     oneOf("config", (*call).configsOfBroker, by{"name": "name"}),
	"GET " + clusterPath + "/broker-configs":                      listOf("KafkaClusterConfig", (*call).configsOfCluster),
	"GET " + clusterPath + "/broker-configs/{name}":               oneOf("config", (*call).configsOfCluster, by{"name": "name"}),

	"GET " + clusterPath + "/topics":  (*call).topics,
	"POST " + clusterPath + "/topics": (*call).createTopic,
	"GET " + topicPath:                (*call).topic,
	"PATCH " + topicPath:              (*call).growTopic,
	"DELETE " + topicPath:             (*call).deleteTopic,
	"POST " + topicPath + "/records":  (*call).v3Produce,

	"GET " + topicPath + "/configs":           listOf("KafkaTopicConfig", (*call).configsOfTopic),
	"POST " + topicPath + "/configs:alter":    (*call).alterConfigs,
	"GET " + topicPath + "/configs/{name}":    oneOf("config", (*call).configsOfTopic, by{"name": "name"}),
	"PUT " + topicPath + "/configs/{name}":    (*call).setConfig,
	"DELETE " + topicPath + "/configs/{name}": (*call).resetConfig,

	"GET " + topicPath + "/partitions":            (*call).partitions,
	"GET " + partitionPath:                        (*call).partition,
	"GET " + partitionPath + "/replicas":          listOf("KafkaReplica", (*call).replicasOfPath),
	"GET " + partitionPath + "/replicas/{broker}": oneOf("replica", (*call).replicasOfPath, by{"broker_id": "broker"}),
	"GET " + partitionPath + "/reassignment":      (*call).reassignments,

	"GET " + clusterPath + "/consumer-groups":        listOf("KafkaConsumerGroup", (*call).groupsOfCluster),
	"GET " + groupPath:                               (*call).group,
	"GET " + groupPath + "/consumers":                listOf("KafkaConsumer", (*call).consumersOfPath),
	"GET " + consumerPath:                            oneOf("consumer", (*call).consumersOfPath, by{"consumer_id": "consumer"}),
	"GET " + consumerPath + "/assignments":           listOf("KafkaConsumerAssignment", (*call).assignmentsOfPath),
	"GET " + consumerPath + "/assignments" + inTopic: oneOf("assignment", (*call).assignmentsOfPath, byPartition),
	"GET " + groupPath + "/lags":                     listOf("KafkaConsumerLag", (*call).lagsOfPath),
	"GET " + groupPath + "/lags" + inTopic:           oneOf("lag", (*call).lagsOfPath, byPartition),
	"GET " + groupPath + "/lag-summary":              (*call).lagSummary,

	"GET " + clusterPath + "/acls":        listOf("KafkaAcl", (*call).rulesOfQuery),
	"POST " + clusterPath + "/acls":       (*call).createRule,
	"POST " + clusterPath + "/acls:batch": (*call).createRules,
	"DELETE " + clusterPath + "/acls":     (*call).deleteRules,
}

// Mount adds the routes.
func Mount(gateway *router.Router, o Options) {
	p := &proxy{Options: o}
	v3 := routes{}
	for pattern, route := range v3Routes {
		v3[pattern] = inCluster(route)
		v3[strings.Replace(pattern, " ", " "+cloudPrefix, 1)] = v3[pattern]
	}
	none := []byte("{}")
	gateway.Mount(router.Set{Routes: p.bind(v2Routes), Refuse: refuseV2, OpenAPI: described()})
	gateway.Mount(router.Set{Routes: p.bind(v3), Refuse: refuseV3, OpenAPI: none})
	gateway.Mount(router.Set{
		Routes: p.bind(routes{"GET " + instancePath + "/records": (*call).records}), Refuse: refuseV2, OpenAPI: none,
		Timeout: maxPollWait + router.DefaultTimeout,
	})
}

func (p *proxy) bind(all routes) map[string]router.Route {
	bound := map[string]router.Route{}
	for pattern, route := range all {
		bound[pattern] = func(x *router.Call) error {
			c := &call{Call: x, p: p}
			defer c.closeClient()
			return route(c)
		}
	}
	return bound
}

//go:embed openapi.json
var openAPI []byte

// described is openAPI with a copy of the v3 paths under cloudPrefix. If openAPI is invalid, the router reports that.
var described = sync.OnceValue(func() []byte {
	var part map[string]map[string]json.RawMessage
	if json.Unmarshal(openAPI, &part) != nil {
		return openAPI
	}
	for path, item := range maps.Clone(part["paths"]) {
		if strings.HasPrefix(path, "/v3/") {
			part["paths"][cloudPrefix+path] = bytes.ReplaceAll(item, []byte(`"operationId": "v3`), []byte(`"operationId": "kafkaV3`))
		}
	}
	return router.AppendJSON(nil, part)
})

// client returns a client that acts as the caller until the request ends. It is not idempotent: a producer id for each request
// would fill the partitions' producer state, and a client that repeats its request writes twice anyway.
func (c *call) client() *client.Client {
	if c.ownClient == nil {
		c.ownClient = client.New(c.p.Transport(c.Who, c.Port),
			client.WithClientID(c.Who.ClientID), client.WithoutIdempotence(), client.WithCloseTimeout(0),
			client.WithMaxRecordBytes(router.MaxBodyBytes), client.WithMaxBufferedBytes(maxBufferedBytes),
			client.WithDeliveryTimeout(deliveryTimeout))
	}
	return c.ownClient
}

func (c *call) closeClient() {
	if c.ownClient != nil {
		_ = c.ownClient.Close() // each record's result has been reported
	}
}

// origin returns the scheme and host of URLs for the sender of r.
func origin(r *http.Request, host string) string {
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		return "https://" + host
	}
	return "http://" + host
}
