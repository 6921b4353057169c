//go:build node || integration

package security

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// kafkaWire is a connection that speaks frames, authenticated by a certificate.
type kafkaWire struct {
	t    *testing.T
	conn *tls.Conn
}

func (w *world) kafkaWire(t *testing.T, user string) kafkaWire {
	t.Helper()
	conn, err := tls.Dial("tcp", w.KafkaAddr(), w.certificateOf(t, user))
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	check(t, conn.SetDeadline(time.Now().Add(patience)))
	return kafkaWire{t, conn}
}

func (c kafkaWire) ask(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	_, err := c.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
	check(c.t, err)
	var head [8]byte
	_, err = io.ReadFull(c.conn, head[:])
	check(c.t, err)
	body := make([]byte, binary.BigEndian.Uint32(head[:])-4)
	_, err = io.ReadFull(c.conn, body)
	check(c.t, err)
	answer := req.ResponseKind()
	if answer.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
		body = body[1:]
	}
	check(c.t, answer.ReadFrom(body))
	return answer
}

// kafkaNames is what a request is about.
type kafkaNames struct {
	topic, group, transactor string
	id                       [16]byte
}

// request makes one of a key whose every list has one element, and whose fields name what their names say.
func (n kafkaNames) request(key kmsg.Key, version int16) kmsg.Request {
	req := key.Request()
	n.fill("", reflect.ValueOf(req).Elem())
	req.SetVersion(version)
	if complete := kafkaKeys[key].complete; complete != nil {
		complete(req)
	}
	return req
}

func (n kafkaNames) fill(field string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
			d.Default()
			for i := range v.NumField() {
				n.fill(v.Type().Field(i).Name, v.Field(i))
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		n.fill(strings.TrimSuffix(field, "s"), v.Index(0))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		n.fill(field, v.Elem())
	case reflect.Array:
		v.Set(reflect.ValueOf(n.id))
	case reflect.String:
		v.SetString(map[string]string{
			"Topic": n.topic, "TopicName": n.topic, "ResourceName": n.topic, "Group": n.group, "CoordinatorKey": n.group,
			"TransactionalID": n.transactor, "TransactionID": n.transactor, "Principal": "User:somebody", "Host": "*",
			"ClientSoftwareName": "test", "ClientSoftwareVersion": "1", "SubscribedTopicName": n.topic, "GroupID": n.group,
		}[field])
	}
}

// without is the bytes of a response with these names taken out.
func (n kafkaNames) without(answer kmsg.Response) string {
	names := strings.NewReplacer(n.topic, "T", n.group, "G", n.transactor, "X", string(n.id[:]), "I", record.TopicID(n.id).String(), "I")
	return names.Replace(string(answer.AppendTo(nil)))
}

// kafkaBatch makes a batch of one record.
func kafkaBatch(valueBytes int) []byte {
	r := kmsg.Record{Value: make([]byte, valueBytes)}
	r.Length = int32(len(r.AppendTo(nil)) - 1)
	b := kmsg.RecordBatch{Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: r.AppendTo(nil)}
	b.Length = int32(49 + len(b.Records))
	whole := b.AppendTo(nil)
	binary.BigEndian.PutUint32(whole[17:], crc32.Checksum(whole[21:], crc32.MakeTable(crc32.Castagnoli)))
	return whole
}

// kafkaCodes lists the error codes of a response, each behind the lists that it stands in: "Topics.Partitions.29".
func kafkaCodes(path string, v reflect.Value) (list []string) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			list = append(list, kafkaCodes(path, v.Index(i))...)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.Name == "ErrorCode" && v.Field(i).Int() != 0 {
				list = append(list, fmt.Sprint(path, v.Field(i).Int()))
			} else if f.IsExported() {
				list = append(list, kafkaCodes(path+f.Name+".", v.Field(i))...)
			}
		}
	}
	return list
}

func kafkaCodesOf(answer kmsg.Response) string {
	return strings.Join(kafkaCodes("", reflect.ValueOf(answer)), " ")
}

// kafkaDenies reports whether a response has an error of the ACLs. An id that may not be described is unknown.
func kafkaDenies(answer kmsg.Response) bool {
	return slices.ContainsFunc(kafkaCodes("", reflect.ValueOf(answer)), func(code string) bool {
		return slices.Contains([]string{"29", "30", "31", "53", "100"}, code[strings.LastIndex(code, ".")+1:])
	})
}

// kafkaKey is what one key takes.
type kafkaKey struct {
	needs    string // all of "operation kind, ..."
	denied   string // the codes that a user without ACLs gets in the newest version
	complete func(kmsg.Request)
}

func completing[R kmsg.Request](complete func(R)) func(kmsg.Request) {
	return func(req kmsg.Request) { complete(req.(R)) }
}

// kafkaKeys has Kafka's own ACLs and places. Keys that need nothing are told to all who have authenticated, or leave out.
var kafkaKeys = map[kmsg.Key]kafkaKey{
	kmsg.Produce: {"write topic", "Topics.Partitions.100", completing(func(r *kmsg.ProduceRequest) {
		r.TransactionID, r.Acks, r.Topics[0].Partitions[0].Records = nil, -1, kafkaBatch(1)
	})},
	kmsg.Fetch: {"read topic", "Topics.Partitions.100", completing(func(r *kmsg.FetchRequest) {
		r.ClusterID, r.Topics[0].Partitions[0].PartitionMaxBytes = nil, 1<<20
	})},
	kmsg.ListOffsets: {"describe topic", "Topics.Partitions.29", completing(func(r *kmsg.ListOffsetsRequest) {
		r.Topics[0].Partitions[0].Timestamp = -1
	})},
	kmsg.Metadata:        {"describe topic", "Topics.100", completing(func(r *kmsg.MetadataRequest) { r.AllowAutoTopicCreation = true })},
	kmsg.OffsetCommit:    {"read group, read topic", "Topics.Partitions.30", nil},
	kmsg.OffsetFetch:     {"describe group, describe topic", "Groups.30", nil},
	kmsg.FindCoordinator: {"describe group", "Coordinators.30", nil},
	kmsg.JoinGroup:       {"read group", "30", nil},
	kmsg.Heartbeat:       {"read group", "30", nil},
	kmsg.LeaveGroup:      {"read group", "30", nil},
	kmsg.SyncGroup:       {"read group", "30", nil},
	kmsg.DescribeGroups:  {"describe group", "Groups.30", nil},
	kmsg.ListGroups:      {"", "", completing(func(r *kmsg.ListGroupsRequest) { r.StatesFilter, r.TypesFilter = nil, nil })},
	kmsg.ApiVersions:     {"", "", completing(func(r *kmsg.ApiVersionsRequest) { r.ClusterID, r.NodeID = nil, -1 })},
	kmsg.CreateTopics: {"create topic", "Topics.29", completing(func(r *kmsg.CreateTopicsRequest) {
		r.Topics[0] = kmsg.CreateTopicsRequestTopic{Topic: r.Topics[0].Topic, NumPartitions: 1, ReplicationFactor: 1}
	})},
	kmsg.DeleteTopics:  {"delete topic", "Topics.100", completing(func(r *kmsg.DeleteTopicsRequest) { r.Topics[0].Topic = nil })},
	kmsg.DeleteRecords: {"delete topic", "Topics.Partitions.29", nil},
	kmsg.InitProducerID: {"write transactional-id", "53", completing(func(r *kmsg.InitProducerIDRequest) {
		r.TransactionTimeoutMillis = 60_000
	})},
	kmsg.OffsetForLeaderEpoch: {"describe topic", "Topics.Partitions.29", nil},
	kmsg.AddPartitionsToTxn:   {"write transactional-id, write topic", "Topics.Partitions.53", nil},
	kmsg.AddOffsetsToTxn:      {"write transactional-id, read group", "53", nil},
	kmsg.EndTxn:               {"write transactional-id", "53", nil},
	kmsg.WriteTxnMarkers:      {"alter cluster", "Markers.Topics.Partitions.31", nil},
	kmsg.TxnOffsetCommit:      {"write transactional-id, read group, read topic", "Topics.Partitions.100", nil},
	kmsg.DescribeACLs: {"describe cluster", "31", completing(func(r *kmsg.DescribeACLsRequest) {
		r.ResourceType, r.Operation, r.PermissionType = 1, 1, 1
	})},
	kmsg.CreateACLs: {"alter cluster", "Results.31", completing(func(r *kmsg.CreateACLsRequest) {
		r.Creations[0].ResourceType, r.Creations[0].Operation, r.Creations[0].PermissionType = 2, 3, 3
	})},
	kmsg.DeleteACLs: {"alter cluster", "Results.31", completing(func(r *kmsg.DeleteACLsRequest) {
		r.Filters[0].ResourceType, r.Filters[0].Operation, r.Filters[0].PermissionType = 1, 4, 1
	})},
	kmsg.DescribeConfigs: {"describe-configs topic", "Resources.29", completing(func(r *kmsg.DescribeConfigsRequest) {
		r.Resources[0].ResourceType, r.Resources[0].ConfigNames = 2, nil
	})},
	kmsg.AlterConfigs: {"alter-configs topic", "Resources.29", completing(func(r *kmsg.AlterConfigsRequest) {
		r.Resources[0].ResourceType = 2
		r.Resources[0].Configs[0] = kmsg.AlterConfigsRequestResourceConfig{Name: "retention.bytes", Value: kmsg.StringPtr("1000000")}
	})},
	kmsg.DescribeLogDirs: {"describe cluster", "31", nil},
	kmsg.CreatePartitions: {"alter topic", "Topics.29", completing(func(r *kmsg.CreatePartitionsRequest) {
		r.Topics[0].Count, r.Topics[0].Assignment = 2, nil
	})},
	kmsg.DeleteGroups: {"delete group", "Groups.30", nil},
	kmsg.ElectLeaders: {"alter cluster, describe topic", "31 Topics.Partitions.31", nil},
	kmsg.IncrementalAlterConfigs: {"alter-configs topic", "Resources.29", completing(func(r *kmsg.IncrementalAlterConfigsRequest) {
		r.Resources[0].ResourceType = 2
		r.Resources[0].Configs[0] = kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "retention.bytes", Value: kmsg.StringPtr("2000000")}
	})},
	kmsg.AlterPartitionAssignments:  {"alter cluster, describe topic", "31 Topics.Partitions.31", nil},
	kmsg.ListPartitionReassignments: {"describe cluster", "31", nil},
	kmsg.OffsetDelete:               {"delete group, read topic", "30", nil},
	kmsg.DescribeClientQuotas: {"describe-configs cluster", "31", completing(func(r *kmsg.DescribeClientQuotasRequest) {
		r.Components = nil
	})},
	kmsg.AlterClientQuotas: {"alter-configs cluster", "Entries.31", completing(func(r *kmsg.AlterClientQuotasRequest) {
		r.Entries[0].Entity[0] = kmsg.AlterClientQuotasRequestEntryEntity{Type: "user", Name: kmsg.StringPtr("somebody")}
		r.Entries[0].Ops[0] = kmsg.AlterClientQuotasRequestEntryOp{Key: access.FetchBytes, Value: 1}
	})},
	kmsg.DescribeUserSCRAMCredentials: {"describe cluster", "31", completing(func(r *kmsg.DescribeUserSCRAMCredentialsRequest) {
		r.Users = nil
	})},
	kmsg.AlterUserSCRAMCredentials: {"alter cluster", "Results.31", completing(func(r *kmsg.AlterUserSCRAMCredentialsRequest) {
		r.Deletions, r.Upsertions[0] = nil, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: "somebody", Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 32),
		}
	})},
	kmsg.DescribeQuorum:       {"describe cluster", "31", nil},
	kmsg.UpdateFeatures:       {"alter cluster", "31", nil},
	kmsg.UnregisterBroker:     {"alter cluster", "31", nil},
	kmsg.DescribeCluster:      {},
	kmsg.DescribeProducers:    {"read topic", "Topics.Partitions.29", nil},
	kmsg.DescribeTransactions: {"describe transactional-id", "TransactionStates.53", nil},
	kmsg.ListTransactions: {"", "", completing(func(r *kmsg.ListTransactionsRequest) {
		r.StateFilters, r.ProducerIDFilters = nil, nil
	})},
	kmsg.ConsumerGroupHeartbeat: {"read group, describe topic", "30", completing(func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.MemberID, r.InstanceID = "member", nil
	})},
	kmsg.ConsumerGroupDescribe: {"describe group", "Groups.30", nil},
	kmsg.ListConfigResources: {"describe-configs cluster", "31", completing(func(r *kmsg.ListConfigResourcesRequest) {
		r.ResourceTypes = nil
	})},
	kmsg.DescribeTopicPartitions: {"describe topic", "Topics.29", nil},
	kmsg.ShareGroupHeartbeat: {"read group, describe topic", "30", completing(func(r *kmsg.ShareGroupHeartbeatRequest) {
		r.MemberID = "member"
	})},
	kmsg.ShareGroupDescribe: {"describe group", "Groups.30", nil},
	kmsg.ShareFetch: {"read group, read topic", "30", completing(func(r *kmsg.ShareFetchRequest) {
		*r.MemberID, r.MaxRecords, r.ForgottenTopicsData, r.Topics[0].Partitions[0].AcknowledgementBatches = "member", 1, nil, nil
	})},
	// Without a session no topic is reached; the tests of cluster/security have that ACL.
	kmsg.ShareAcknowledge:          {"read group", "30", completing(func(r *kmsg.ShareAcknowledgeRequest) { *r.MemberID = "member" })},
	kmsg.DescribeShareGroupOffsets: {"describe group, describe topic", "Groups.30", nil},
	kmsg.AlterShareGroupOffsets:    {"read group, read topic", "30", nil},
	kmsg.DeleteShareGroupOffsets:   {"delete group, read topic", "30", nil},
}

// kafkaScene is a node with a topic, a group and a transactional id, and the names of others that it has not.
type kafkaScene struct {
	*world
	root          kafkaWire // of a super user
	there, absent kafkaNames
	served        []kmsg.ApiVersionsResponseApiKey
}

func newKafkaScene(t *testing.T) *kafkaScene {
	s := &kafkaScene{
		world:  newWorld(t, func(c *cluster.Config) { c.Security.SuperUsers, c.AutoCreateTopics = []string{"root"}, true }),
		there:  kafkaNames{topic: "topic-there", group: "group-there", transactor: "actor-there"},
		absent: kafkaNames{"topic-never", "group-never", "actor-never", [16]byte([]byte("no topic has it."))},
	}
	s.addTopic(t, s.there.topic)
	s.root = s.kafkaWire(t, "root")
	s.served = s.root.ask(&kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse).ApiKeys
	s.there.id = s.root.ask(s.there.request(kmsg.Metadata, 12)).(*kmsg.MetadataResponse).Topics[0].TopicID
	finder := &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: s.there.transactor, CoordinatorType: 1}
	for _, req := range []kmsg.Request{
		s.there.request(kmsg.Produce, 9), s.there.request(kmsg.FindCoordinator, 0), s.there.request(kmsg.OffsetCommit, 2),
		finder, s.there.request(kmsg.InitProducerID, 0), s.there.request(kmsg.ListGroups, 0), s.there.request(kmsg.ListTransactions, 0),
	} {
		s.settled(t, req)
	}
	return s
}

// settled returns the first response without an error that the super user gets: coordinators load for a moment.
func (s *kafkaScene) settled(t *testing.T, req kmsg.Request) kmsg.Response {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for ; ; <-tick.C { // the deadline of the connection ends it
		answer := s.root.ask(req)
		codes := kafkaCodesOf(answer)
		if codes == "" {
			return answer
		}
		if !slices.Contains([]string{"5", "6", "14", "15", "16"}, codes[strings.LastIndex(codes, ".")+1:]) {
			t.Fatalf("%s: %s", kmsg.NameForKey(req.Key()), codes)
		}
	}
}

// state is all that a request could have changed.
func (s *kafkaScene) state(t *testing.T) (all []byte) {
	t.Helper()
	for _, key := range []kmsg.Key{
		kmsg.DescribeConfigs, kmsg.ListGroups, kmsg.ListTransactions, kmsg.DescribeTransactions, kmsg.DescribeClientQuotas,
		kmsg.DescribeUserSCRAMCredentials, kmsg.DescribeACLs, kmsg.DescribeGroups, kmsg.ListOffsets, kmsg.DescribeTopicPartitions,
	} {
		all = s.settled(t, s.there.request(key, 0)).AppendTo(all)
	}
	all = s.settled(t, s.there.request(kmsg.OffsetFetch, 2)).AppendTo(all)
	return s.root.ask(s.absent.request(kmsg.DescribeTopicPartitions, 0)).AppendTo(all)
}

// grant makes, for each key, the user "NEEDS" with all that it needs, and a user "NEEDS-i" without the i-th of it.
func (s *kafkaScene) grant(t *testing.T) {
	names := map[access.Kind]string{
		access.Topic: s.there.topic, access.Group: s.there.group, access.TransactionalID: s.there.transactor, access.Cluster: access.ClusterName,
	}
	var rules []access.Rule
	for key, row := range kafkaKeys {
		needs := row.list()
		for i, need := range needs {
			words := strings.Fields(need)
			op, err := access.ParseOperation(words[0])
			check(t, err)
			kind, err := access.ParseKind(words[1])
			check(t, err)
			for lacks := -1; lacks < len(needs); lacks++ {
				if lacks != i {
					rules = append(rules, access.Rule{
						Principal: access.UserPrefix + kafkaUser(key, lacks), Host: "*", Permission: access.Allow, Operation: op,
						Kind: kind, Name: names[kind], Pattern: access.Literal,
					})
				}
			}
		}
	}
	check(t, s.Client().CreateRules(within(t), rules...))
}

func (k kafkaKey) list() []string {
	return strings.FieldsFunc(k.needs, func(r rune) bool { return r == ',' })
}

// kafkaUser names who has all that a key needs but one thing, or with -1 all.
func kafkaUser(key kmsg.Key, lacks int) string {
	return fmt.Sprintf("%s without %d", key.Name(), lacks)
}

// deny asks one key in all its versions, as an unauthorized client and as those who lack one ACL.
func (s *kafkaScene) deny(t *testing.T, stranger kafkaWire, api kmsg.ApiVersionsResponseApiKey, row kafkaKey) {
	key := kmsg.Key(api.ApiKey)
	for v := api.MinVersion; v <= api.MaxVersion; v++ {
		req := s.there.request(key, v)
		there, absent := stranger.ask(req), stranger.ask(s.absent.request(key, v))
		if s.there.without(there) != s.absent.without(absent) {
			t.Errorf("%s v%d tells what exists:\n%+v\n%+v", key.Name(), v, there, absent)
		}
		hasNoCode := v < 3 && (key == kmsg.Produce || key == kmsg.DescribeLogDirs) // refused for its version; without directories
		if got := kafkaCodesOf(there); v == api.MaxVersion && got != row.denied || kafkaDenies(there) != (row.needs != "" && !hasNoCode) {
			t.Errorf("%s v%d is answered with %q, want %q", key.Name(), v, got, row.denied)
		}
	}
	for lacks, need := range row.list() {
		if len(row.list()) > 1 && !kafkaDenies(s.kafkaWire(t, kafkaUser(key, lacks)).ask(s.there.request(key, api.MaxVersion))) {
			t.Errorf("%s works without %s", key.Name(), need)
		}
	}
}

// Goal: every key takes the ACLs that it takes in Kafka; what is denied changes nothing, is told where Kafka tells it, and looks
// the same for what exists and what does not. Method: a table that must have each served key. An unauthorized client asks in
// every version, then users who lack one ACL, then those who have all, whose changes the same look at the state must find.
func TestKafkaEveryKey(t *testing.T) {
	t.Parallel()
	s := newKafkaScene(t)
	s.grant(t)
	before, stranger := s.state(t), s.kafkaWire(t, "stranger")
	s.served = slices.DeleteFunc(s.served, func(api kmsg.ApiVersionsResponseApiKey) bool { // an authentication needs no ACL
		return api.ApiKey == kmsg.SASLHandshake.Int16() || api.ApiKey == kmsg.SASLAuthenticate.Int16()
	})
	for _, api := range s.served {
		row, ok := kafkaKeys[kmsg.Key(api.ApiKey)]
		if !ok {
			t.Fatalf("%s is served and has no row", kmsg.NameForKey(api.ApiKey))
		}
		s.deny(t, stranger, api, row)
	}
	for _, list := range []kmsg.Request{&kmsg.MetadataRequest{}, &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000}} {
		if topic := []byte(s.there.topic); bytes.Contains(stranger.ask(list).AppendTo(nil), topic) ||
			!bytes.Contains(s.root.ask(list).AppendTo(nil), topic) {
			t.Errorf("%s lists the topic for a stranger, or not for a super user", kmsg.NameForKey(list.Key()))
		}
	}
	if !bytes.Equal(before, s.state(t)) {
		t.Error("what was denied has changed something")
	}
	allow := func(key kmsg.Key, version int16) {
		if answer := s.kafkaWire(t, kafkaUser(key, -1)).ask(s.there.request(key, version)); kafkaDenies(answer) {
			t.Errorf("%s with %q: %s", key.Name(), kafkaKeys[key].needs, kafkaCodesOf(answer))
		}
	}
	for _, api := range s.served {
		if key := kmsg.Key(api.ApiKey); key != kmsg.DeleteTopics {
			allow(key, api.MaxVersion)
		}
	}
	if bytes.Equal(before, s.state(t)) {
		t.Error("what was allowed has changed nothing")
	}
	allow(kmsg.DeleteTopics, 6)
}

// Goal: a client is told what it may do, and a topic that is denied costs it nothing of the others. Method: a user with a few
// ACLs asks for operations, for offsets in two topics, and for a topic that it may describe and not make.
func TestKafkaPartlyAllowed(t *testing.T) {
	t.Parallel()
	s := newKafkaScene(t)
	s.allow(t, "ann", access.Topic, "topic-…", access.Read)
	s.allow(t, "ann", access.Group, s.there.group, access.Delete)
	s.allow(t, "ann", access.Cluster, access.ClusterName, access.AlterConfigs)
	ann := s.kafkaWire(t, "ann")
	req := s.there.request(kmsg.Metadata, 9).(*kmsg.MetadataRequest)
	req.IncludeClusterAuthorizedOperations, req.IncludeTopicAuthorizedOperations = true, true
	metadata := ann.ask(req).(*kmsg.MetadataResponse)
	groups := &kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{s.there.group}, IncludeAuthorizedOperations: true}
	members := &kmsg.DescribeClusterRequest{IncludeClusterAuthorizedOperations: true}
	got := []int32{
		metadata.Topics[0].AuthorizedOperations,
		ann.ask(s.there.request(kmsg.DescribeTopicPartitions, 0)).(*kmsg.DescribeTopicPartitionsResponse).Topics[0].AuthorizedOperations,
		metadata.AuthorizedOperations, ann.ask(members).(*kmsg.DescribeClusterResponse).ClusterAuthorizedOperations,
		ann.ask(groups).(*kmsg.DescribeGroupsResponse).Groups[0].AuthorizedOperations,
	}
	const read, configure = 1<<access.Read | 1<<access.Describe, 1<<access.AlterConfigs | 1<<access.DescribeConfigs
	if want := []int32{read, read, configure, configure, 1<<access.Delete | 1<<access.Describe}; !slices.Equal(got, want) {
		t.Errorf("operations %b, want %b", got, want)
	}
	positions := s.there.request(kmsg.OffsetFetch, 5).(*kmsg.OffsetFetchRequest)
	positions.Topics = append(positions.Topics, kmsg.OffsetFetchRequestTopic{Topic: "other", Partitions: []int32{0}})
	a := ann.ask(positions).(*kmsg.OffsetFetchResponse)
	if kafkaCodesOf(a) != "Topics.Partitions.29" || a.Topics[0].Partitions[0].Offset != 0 {
		t.Errorf("positions: %+v", a)
	}
	if codes := kafkaCodesOf(ann.ask(s.absent.request(kmsg.Metadata, 9))); codes != "Topics.29" {
		t.Errorf("a topic on first use: %s", codes)
	}
}

// Goal: a quota holds a producer and a consumer, and nobody else. Method: a record a tenth above the second that an account has
// saved up; the response tells the pause, and the next request is not answered before it is over. Load only makes that later.
func TestKafkaQuotaHolds(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(c *cluster.Config) { c.Security.SuperUsers = []string{"producer", "consumer", "other"} })
	names := kafkaNames{topic: "t"}
	w.addTopic(t, names.topic)
	for user, limit := range map[string]string{"producer": access.ProduceBytes, "consumer": access.FetchBytes} {
		check(t, w.Client().AlterQuotas(within(t), access.QuotaChange{
			Entity: access.Entity{User: access.Party{Name: user}}, Set: map[string]float64{limit: 100_000},
		}))
	}
	produce := names.request(kmsg.Produce, 9).(*kmsg.ProduceRequest)
	produce.Topics[0].Partitions[0].Records = kafkaBatch(110_000)
	for _, c := range []struct {
		user string
		req  kmsg.Request
		held bool
	}{{"producer", produce, true}, {"consumer", names.request(kmsg.Fetch, 12), true}, {"other", produce, false}} {
		wire, began := w.kafkaWire(t, c.user), time.Now()
		answer := wire.ask(c.req)
		ms, _ := answer.(kmsg.ThrottleResponse).Throttle()
		wire.ask(&kmsg.ApiVersionsRequest{})
		if took := time.Since(began); kafkaCodesOf(answer) != "" || (ms >= 100 && ms < 110) != c.held || took.Milliseconds() < int64(ms-1) {
			t.Errorf("%s is told %d ms and %q, and was held for %v", c.user, ms, kafkaCodesOf(answer), took)
		}
	}
}
