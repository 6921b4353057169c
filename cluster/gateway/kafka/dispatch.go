package kafka

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The keys that are served.
const (
	keyProduce                 int16 = 0
	keyFetch                   int16 = 1
	keyListOffsets             int16 = 2
	keyMetadata                int16 = 3
	keyOffsetCommit            int16 = 8
	keyOffsetFetch             int16 = 9
	keyFindCoordinator         int16 = 10
	keyJoinGroup               int16 = 11
	keyHeartbeat               int16 = 12
	keyLeaveGroup              int16 = 13
	keySyncGroup               int16 = 14
	keyDescribeGroups          int16 = 15
	keyListGroups              int16 = 16
	keySaslHandshake           int16 = 17
	keyApiVersions             int16 = 18
	keyCreateTopics            int16 = 19
	keyDeleteTopics            int16 = 20
	keyDeleteRecords           int16 = 21
	keyOffsetForLeaderEpoch    int16 = 23
	keyInitProducerID          int16 = 22
	keyAddPartitionsToTxn      int16 = 24
	keyAddOffsetsToTxn         int16 = 25
	keyEndTxn                  int16 = 26
	keyWriteTxnMarkers         int16 = 27
	keyTxnOffsetCommit         int16 = 28
	keyDescribeACLs            int16 = 29
	keyCreateACLs              int16 = 30
	keyDeleteACLs              int16 = 31
	keyDescribeConfigs         int16 = 32
	keyAlterConfigs            int16 = 33
	keyDescribeLogDirs         int16 = 35
	keySaslAuthenticate        int16 = 36
	keyCreatePartitions        int16 = 37
	keyDeleteGroups            int16 = 42
	keyElectLeaders            int16 = 43
	keyIncrementalAlterConfigs int16 = 44
	keyAlterReassignments      int16 = 45
	keyListReassignments       int16 = 46
	keyOffsetDelete            int16 = 47
	keyDescribeClientQuotas    int16 = 48
	keyAlterClientQuotas       int16 = 49
	keyDescribeUserCredentials int16 = 50
	keyAlterUserCredentials    int16 = 51
	keyDescribeQuorum          int16 = 55
	keyUpdateFeatures          int16 = 57
	keyDescribeCluster         int16 = 60
	keyDescribeProducers       int16 = 61
	keyUnregisterBroker        int16 = 64
	keyDescribeTransactions    int16 = 65
	keyListTransactions        int16 = 66
	keyConsumerGroupHeartbeat  int16 = 68
	keyConsumerGroupDescribe   int16 = 69
	keyListConfigResources     int16 = 74
	keyDescribeTopicPartitions int16 = 75
	keyShareGroupHeartbeat     int16 = 76
	keyShareGroupDescribe      int16 = 77
	keyShareFetch              int16 = 78
	keyShareAcknowledge        int16 = 79
	keyDescribeShareOffsets    int16 = 90
	keyAlterShareOffsets       int16 = 91
	keyDeleteShareOffsets      int16 = 92
)

// never is the first flexible version of a key that has none.
const never = 1<<15 - 1

// minRequest is the size in bytes of the shortest request: key, version and correlation.
const minRequest = 8

// api is one row of what is served: versions min to max, the first flexible one, and how a request is
// taken. Produce has no shape and no handler: it is read from the socket.
type api struct {
	key, min, max, flexible int16
	shape                   shape
	handle                  func(c *conn, k *call, body []byte) error
}

// served lists every key that is served, ascending; ApiVersions tells clients exactly this. A function,
// since one of the handlers reads it.
func served() []api {
	return []api{
		{keyProduce, 0, 13, 9, shape{}, nil},
		{keyFetch, 4, 18, 12, fetchShape, (*conn).fetch},
		{keyListOffsets, 0, 11, 6, listOffsetsShape, (*conn).listOffsets},
		{keyMetadata, 0, 13, 9, metadataShape, (*conn).metadata},
		{keyOffsetCommit, 2, 10, 8, offsetCommitShape, (*conn).offsetCommit},
		{keyOffsetFetch, 1, 10, 6, offsetFetchShape, (*conn).offsetFetch},
		{keyFindCoordinator, 0, 6, 3, findCoordinatorShape, (*conn).findCoordinator},
		{keyJoinGroup, 0, 9, 6, joinGroupShape, (*conn).joinGroup},
		{keyHeartbeat, 0, 4, 4, heartbeatShape, (*conn).heartbeat},
		{keyLeaveGroup, 0, 5, 4, leaveGroupShape, (*conn).leaveGroup},
		{keySyncGroup, 0, 5, 4, syncGroupShape, (*conn).syncGroup},
		{keyDescribeGroups, 0, 6, 5, describeGroupsShape, (*conn).describeGroups},
		{keyListGroups, 0, 5, 3, listGroupsShape, (*conn).listGroups},
		{keySaslHandshake, 0, 1, never, saslHandshakeShape, (*conn).saslHandshake},
		{keyApiVersions, 0, 5, 3, apiVersionsShape, (*conn).apiVersions},
		{keyCreateTopics, 0, 7, 5, createTopicsShape, (*conn).createTopics},
		{keyDeleteTopics, 0, 6, 4, deleteTopicsShape, (*conn).deleteTopics},
		{keyDeleteRecords, 0, 2, 2, deleteRecordsShape, (*conn).deleteRecords},
		{keyInitProducerID, 0, 5, 2, initProducerIDShape, (*conn).initProducerID},
		{keyOffsetForLeaderEpoch, 0, 4, 4, offsetForLeaderEpochShape, (*conn).offsetForLeaderEpoch},
		{keyAddPartitionsToTxn, 0, 3, 3, addPartitionsToTxnShape, (*conn).addPartitionsToTxn},
		{keyAddOffsetsToTxn, 0, 4, 3, addOffsetsToTxnShape, (*conn).addOffsetsToTxn},
		{keyEndTxn, 0, 5, 3, endTxnShape, (*conn).endTxn},
		{keyWriteTxnMarkers, 0, 2, 1, writeTxnMarkersShape, (*conn).writeTxnMarkers},
		{keyTxnOffsetCommit, 0, 6, 3, txnOffsetCommitShape, (*conn).txnOffsetCommit},
		{keyDescribeACLs, 0, 3, 2, describeACLsShape, (*conn).describeACLs},
		{keyCreateACLs, 0, 3, 2, createACLsShape, (*conn).createACLs},
		{keyDeleteACLs, 0, 3, 2, deleteACLsShape, (*conn).deleteACLs},
		{keyDescribeConfigs, 0, 4, 4, describeConfigsShape, (*conn).describeConfigs},
		{keyAlterConfigs, 0, 2, 2, alterConfigsShape, (*conn).alterConfigs},
		{keyDescribeLogDirs, 0, 5, 2, describeLogDirsShape, (*conn).describeLogDirs},
		{keySaslAuthenticate, 0, 2, 2, saslAuthenticateShape, (*conn).saslAuthenticate},
		{keyCreatePartitions, 0, 3, 2, createPartitionsShape, (*conn).createPartitions},
		{keyDeleteGroups, 0, 3, 2, deleteGroupsShape, (*conn).deleteGroups},
		{keyElectLeaders, 0, 2, 2, electLeadersShape, (*conn).electLeaders},
		{keyIncrementalAlterConfigs, 0, 1, 1, incrementalAlterConfigsShape, (*conn).incrementalAlterConfigs},
		{keyAlterReassignments, 0, 1, 0, alterPartitionReassignmentsShape, (*conn).alterPartitionReassignments},
		{keyListReassignments, 0, 0, 0, listPartitionReassignmentsShape, (*conn).listPartitionReassignments},
		{keyOffsetDelete, 0, 0, never, offsetDeleteShape, (*conn).offsetDelete},
		{keyDescribeClientQuotas, 0, 1, 1, describeClientQuotasShape, (*conn).describeClientQuotas},
		{keyAlterClientQuotas, 0, 1, 1, alterClientQuotasShape, (*conn).alterClientQuotas},
		{keyDescribeUserCredentials, 0, 0, 0, describeUserCredentialsShape, (*conn).describeUserCredentials},
		{keyAlterUserCredentials, 0, 0, 0, alterUserCredentialsShape, (*conn).alterUserCredentials},
		{keyDescribeQuorum, 0, 2, 0, describeQuorumShape, (*conn).describeQuorum},
		{keyUpdateFeatures, 0, 2, 0, updateFeaturesShape, (*conn).updateFeatures},
		{keyDescribeCluster, 0, 2, 0, describeClusterShape, (*conn).describeCluster},
		{keyDescribeProducers, 0, 0, 0, describeProducersShape, (*conn).describeProducers},
		{keyUnregisterBroker, 0, 0, 0, unregisterBrokerShape, (*conn).unregisterBroker},
		{keyDescribeTransactions, 0, 0, 0, describeTransactionsShape, (*conn).describeTransactions},
		{keyListTransactions, 0, 2, 0, listTransactionsShape, (*conn).listTransactions},
		{keyConsumerGroupHeartbeat, 0, 1, 0, consumerGroupHeartbeatShape, (*conn).consumerGroupHeartbeat},
		{keyConsumerGroupDescribe, 0, 1, 0, consumerGroupDescribeShape, (*conn).consumerGroupDescribe},
		{keyListConfigResources, 0, 1, 0, listConfigResourcesShape, (*conn).listConfigResources},
		{keyDescribeTopicPartitions, 0, 0, 0, describeTopicPartitionsShape, (*conn).describeTopicPartitions},
		{keyShareGroupHeartbeat, 1, 1, 0, shareGroupHeartbeatShape, (*conn).shareGroupHeartbeat},
		{keyShareGroupDescribe, 1, 1, 0, shareGroupDescribeShape, (*conn).shareGroupDescribe},
		{keyShareFetch, 1, 2, 0, shareFetchShape, (*conn).shareFetch},
		{keyShareAcknowledge, 1, 2, 0, shareAcknowledgeShape, (*conn).shareAcknowledge},
		{keyDescribeShareOffsets, 0, 1, 0, describeShareGroupOffsetsShape, (*conn).describeShareGroupOffsets},
		{keyAlterShareOffsets, 0, 0, 0, alterShareGroupOffsetsShape, (*conn).alterShareGroupOffsets},
		{keyDeleteShareOffsets, 0, 0, 0, deleteShareGroupOffsetsShape, (*conn).deleteShareGroupOffsets},
	}
}

var apis = func() map[int16]*api {
	m := map[int16]*api{}
	for _, a := range served() {
		m[a.key] = &a
	}
	return m
}()

// request reads one request and hands it to the port. An error ends the connection.
func (c *conn) request(f *frame, size int) error {
	key, version := f.int16(), f.int16()
	k := c.newCall(key, version, size)
	if k.correlation = f.int32(); f.err != nil {
		return f.err
	}
	if err := c.mayAsk(key); err != nil {
		return err
	}
	a, ok := apis[key]
	if !ok {
		return malformed("api key %d is not served", key)
	}
	if version < a.min || version > a.max {
		if key == keyApiVersions {
			return c.unknownApiVersions(f, k)
		}
		return malformed("version %d of api key %d (%s) is not served", version, key, kmsg.NameForKey(key))
	}
	k.flexible = version >= a.flexible
	if n := f.length(false, false); n > 0 {
		k.who = c.who(f.body(n))
	} else {
		k.who = c.who(nil)
	}
	f.tags(k.flexible)
	if f.err != nil {
		return fmt.Errorf("read header of api key %d: %w", key, f.err)
	}
	k.meter = c.meterFor(key)
	if key == keyProduce {
		return c.produce(f, k)
	}
	return c.control(f, k, a)
}

// maxControl is the largest request in bytes that is not a Produce. Kafka has one limit for all; names
// and numbers of 100,000 elements fit into this one.
const maxControl = 8 << 20

// errStopping ends a reader that was told to stop while it waited.
var errStopping = errors.New("connection is stopping")

// control takes a request that kmsg decodes. Its bytes are paid for before they are read, and its elements before they are decoded.
// Strangers get none of the node's memory, and wait for none.
func (c *conn) control(f *frame, k *call, a *api) error {
	n := f.left
	if n > maxControl {
		return malformed("request of %d bytes for api key %d, at most %d are taken", n, a.key, maxControl)
	}
	taken := false
	defer func() { // also where the handler panics
		if !taken {
			k.abandon()
		}
		k.done()
	}()
	body, err := c.readControl(f, k, a)
	if err != nil {
		return fmt.Errorf("read api key %d version %d: %w", k.key, k.version, err)
	}
	began := k.meter.start()
	if err := a.handle(c, k, body); err != nil {
		return fmt.Errorf("serve api key %d version %d: %w", k.key, k.version, err)
	}
	k.meter.stop(began)
	taken = true
	return c.enqueue(k)
}

// readControl returns the body of such a request, once there is memory to decode and answer it.
func (c *conn) readControl(f *frame, k *call, a *api) (body []byte, err error) {
	n := f.left
	if c.login.admitted && !k.charge(forRequests, n) {
		return nil, errStopping
	}
	if body = f.body(n); f.err != nil {
		return nil, f.err
	}
	elements, err := a.shape.skim(body, k.version, k.flexible)
	switch {
	case err != nil:
		return nil, err
	case !c.login.admitted && elements > maxLoginElements:
		return nil, malformed("%d tagged fields before a login", elements)
	case !c.login.admitted:
		return body, nil
	}
	if err := c.s.o.checkFits(elements); err != nil {
		return nil, err
	}
	cost := (1 + elements) * elementBytes
	if isListing(k.key) && k.key != keyMetadata { // Metadata holds nothing until it is encoded
		cost += listingBytes
	}
	return body, k.reserve(cost)
}

// decode reads a body that was skimmed. Strings are copied out of it.
func (k *call) decode(body []byte, into kmsg.Request) error {
	into.SetVersion(k.version)
	if err := into.ReadFrom(body); err != nil {
		return malformed("%v", err)
	}
	return nil
}

// enqueue hands the call to the writer. It waits while too many are in flight.
func (c *conn) enqueue(k *call) error {
	c.unanswered.Add(1)
	select {
	case c.queue <- k:
		return nil
	case <-c.dead:
		c.unanswered.Add(-1)
		if k.deferred != nil {
			k.done()
		}
		k.abandon()
		return errStopping
	}
}
