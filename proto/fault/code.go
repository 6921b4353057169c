package fault

import "strings"

// Code names a refusal. Its values are this project's own; Kafka, GRPC and HTTP give the numbers of the
// wires.
type Code uint8

// Family says what the receiver of a refusal should do.
type Family uint8

// The families.
const (
	FamilyNone   Family = iota
	FamilyCaller        // fix the request
	FamilyPlace         // ask somebody else
	FamilyLimit         // slow down, or make it smaller
	FamilyWait          // the same again, later
	FamilyDamage        // page someone
)

// The codes. Names follow Kafka's error table where it has one. The comments are the meanings in docs/reference/errors.md.
const (
	None                         Code = iota // no error
	Unknown                                  // an unexpected failure, or an error that this build does not know
	OffsetOutOfRange                         // the offset is outside of the partition or has no record, or the group has no position
	CorruptRecord                            // a batch, or other stored data, fails its checksum or is malformed
	UnknownTopicOrPartition                  // the topic or partition does not exist, or this node does not know it yet
	LeaderNotAvailable                       // the partition has no leader, its node is starting, or its topic is being restored or promoted
	NotLeader                                // this node does not lead the partition
	RequestTimedOut                          // the time ran out; the request may still take effect
	RecordTooLarge                           // a record, batch, row, state or message is above its size limit
	CoordinatorLoadInProgress                // the coordinator is still loading, or the group is being rebalanced, changed or deleted
	CoordinatorNotAvailable                  // the coordinator of the group or transactional id is missing, overloaded, or cannot store
	NotCoordinator                           // another node coordinates the group or transactional id
	InvalidTopic                             // the topic's name is invalid, or the topic does not allow the operation
	RecordListTooLarge                       // the request, or its batches for one partition, are too large
	NotEnoughReplicas                        // replicas, transaction coordinator or schema registry unavailable; Kafka's retry fallback
	InvalidRequiredAcks                      // acks is not 0, 1 or -1
	IllegalGeneration                        // the group has rebalanced, or the task has moved; the member must join again
	UnknownMember                            // the group does not have that member, which must join again; or the cluster has no such node
	UnsupportedVersion                       // the request's version or feature is not supported, or not by all nodes yet
	TopicAlreadyExists                       // a topic or a connector has that name already, or an earlier one has left its data
	InvalidPartitions                        // the number of partitions is invalid
	InvalidReplicationFactor                 // the replication factor is invalid, or there are too few nodes for it
	InvalidReplicaAssignment                 // the nodes for a partition's replicas are invalid, or cannot take or give up a replica
	InvalidConfig                            // a setting is unknown, has an invalid value, or contradicts another
	NotController                            // this node is not the controller, or the controller or the metadata has just changed
	InvalidRequest                           // the request is malformed or contradictory; the message says how
	UnsupportedFormat                        // the batch, or a stream's index, has a format that is not supported
	PolicyViolation                          // a limit or a rule of the cluster forbids it; the message says which
	OutOfOrderSequence                       // an idempotent producer has skipped a sequence number
	DuplicateSequence                        // an idempotent producer has written these sequence numbers before
	InvalidProducerEpoch                     // the producer's epoch is outdated
	InvalidTransactionState                  // the transaction's state does not allow the operation
	StorageError                             // a disk or the object store has failed, or stored data is damaged or cannot be read
	UnknownProducer                          // the partition has no state for this producer, or has deleted records of its open transaction
	FencedLeaderEpoch                        // the request's leader epoch is older than the node's
	UnknownLeaderEpoch                       // the request's leader epoch is newer than the node's
	UnsupportedCompression                   // the compression is unknown, or too new for the request's version
	OffsetNotAvailable                       // the offset cannot be given or read yet, as after an election or until a repair
	ProducerFenced                           // a newer producer with its transactional id, an abort or a promotion has fenced the producer
	InvalidRecord                            // a record fails validation or cannot be encoded or decoded; the message says why
	UnknownTopicID                           // no topic has that id
	InconsistentTopicID                      // the topic has another id than the request expects
	InvalidTimestamp                         // a record's timestamp is outside the topic's bounds
	ThrottlingQuotaExceeded                  // a quota or the node's memory is used up, or too much work is waiting; slow down
	DiskFull                                 // the node has no disk space for the write
	Closing                                  // the node is shutting down, or the client, consumer or application is closed
	OffsetMetadataTooLarge                   // the metadata of a committed offset is too large
	InconsistentGroupProtocol                // the member's protocol or assignors do not fit those of the group
	InvalidGroupID                           // the group id is invalid
	InvalidSessionTimeout                    // the session timeout is outside the allowed range
	RebalanceInProgress                      // the group is rebalancing, the connector is being deleted, or the application is being reset
	NonEmptyGroup                            // the operation needs a group without members, or an application or job that does not run
	GroupIDNotFound                          // the group does not exist, has no offsets, or is of another type
	MemberIDRequired                         // the member must join again with the id in the response
	GroupMaxSizeReached                      // the group, or all groups together, have no room for the member
	FencedInstanceID                         // a newer member has the group instance id; or a data directory is rejected or half restored
	GroupSubscribedToTopic                   // the offsets cannot be deleted while the group consumes the topic
	Unreachable                              // a connection to a node, from a client or another node, broke or could not be made
	UnknownApp                               // no application or job has that name, or it does not run where it was asked for
	UnknownStore                             // the application has no state store of that name
	TaskNotRunning                           // the task of an application, query or connector is starting, restoring or moving, or has ended
	TransactionalIDRefused                   // the transactional id cannot be used for this request
	InvalidProducerIDMapping                 // the producer id does not belong to the transactional id, which may have expired
	InvalidTransactionTimeout                // the transaction timeout is not positive, or above the node's maximum
	ConcurrentTransactions                   // the producer's previous transaction is still open or completing
	TransactionCoordinatorFenced             // a newer coordinator has taken the transaction over
	OperationNotAttempted                    // this part was not tried, because another part of the request failed
	UnstableOffsetCommit                     // an open transaction has committed an offset for the partition
	TransactionalIDNotFound                  // the transactional id is not known
	TransactionAbortable                     // the transaction must be aborted; the producer can then begin another
	ConditionFailed                          // a log's end, a revision or a definition is not as expected, or a backup is running
	RecordNotFound                           // the stream or topic has no such record, or the bucket no such key or object
	UnknownQueue                             // the topic has no queue of that name
	QueueAlreadyExists                       // a queue of that name exists with other settings
	SubjectsOverlap                          // another stream takes some of the subjects, or two would republish to each other
	TopicDenied                              // no ACL allows it on the topic, whether that exists or not
	GroupDenied                              // no ACL allows it on the group
	ClusterDenied                            // no ACL allows it on the cluster
	TransactionalIDDenied                    // no ACL allows it on the transactional id
	SubjectDenied                            // no ACL allows it on the NATS subject
	AuthenticationFailed                     // the credentials are missing, wrong or expired
	LoginUnavailable                         // the credentials cannot be checked at present, have just expired, or the listener is full
	UnsupportedSASLMechanism                 // the node does not offer that SASL mechanism
	IllegalSASLState                         // a SASL request came out of order
	ResourceNotFound                         // the user, connector, backup or other named thing does not exist
	DuplicateResource                        // it exists already, or the request names it twice
	UnacceptableCredential                   // the user name, password or SCRAM parameters are not acceptable
	FencedMemberEpoch                        // the member's epoch is outdated; it must give up its partitions and join again
	UnreleasedInstanceID                     // another member still has that group instance id
	UnsupportedAssignor                      // the coordinator has no assignor of that name
	StaleMemberEpoch                         // the member's epoch is outdated; its next heartbeat returns the current one
	InvalidRegularExpression                 // the subscription's pattern is invalid or too large
	InvalidRecordState                       // the member does not hold the record, whose lock may have expired, or may not renew the lock
	ShareSessionNotFound                     // the share session does not exist; the client must open another
	InvalidShareSessionEpoch                 // the request's share session epoch is not the next one
	ShareSessionLimitReached                 // the node has no room for another share session
	UnknownActorType                         // the application has no virtual actors of that type, or the sender has not declared it
	ActorFailed                              // the actor's handler rejected the call, or failed
	RequestIDReused                          // an earlier request with that id had another message, method or command
	AppNotRunning                            // the application exists, but is stopped, paused, restarting or without a worker
	TooManyCalls                             // too many calls of actors are waiting
	WorkerReplaced                           // another version of the application has taken over
	codeCount                                // no code, but their number
)

type row struct {
	name   string
	kafka  int16
	grpc   uint32
	http   int
	family Family
	retry  bool
}

// gRPC status numbers, written out because no wire library may be imported here.
const (
	grpcOK                 = 0
	grpcUnknown            = 2
	grpcInvalidArgument    = 3
	grpcDeadlineExceeded   = 4
	grpcNotFound           = 5
	grpcAlreadyExists      = 6
	grpcPermissionDenied   = 7
	grpcResourceExhausted  = 8
	grpcFailedPrecondition = 9
	grpcAborted            = 10
	grpcOutOfRange         = 11
	grpcUnimplemented      = 12
	grpcUnavailable        = 14
	grpcDataLoss           = 15
	grpcUnauthenticated    = 16
)

// table is THE error table: one row a code.
var table = [codeCount]row{
	None:                      {"none", 0, grpcOK, 200, FamilyNone, false},
	Unknown:                   {"unknown", -1, grpcUnknown, 500, FamilyDamage, false},
	OffsetOutOfRange:          {"offset out of range", 1, grpcOutOfRange, 416, FamilyCaller, false},
	CorruptRecord:             {"corrupt record", 2, grpcDataLoss, 400, FamilyCaller, true},
	UnknownTopicOrPartition:   {"unknown topic or partition", 3, grpcNotFound, 404, FamilyPlace, true},
	LeaderNotAvailable:        {"leader not available", 5, grpcUnavailable, 503, FamilyPlace, true},
	NotLeader:                 {"not leader", 6, grpcUnavailable, 503, FamilyPlace, true},
	RequestTimedOut:           {"request timed out", 7, grpcDeadlineExceeded, 504, FamilyWait, true},
	RecordTooLarge:            {"record too large", 10, grpcInvalidArgument, 413, FamilyLimit, false},
	CoordinatorLoadInProgress: {"coordinator is loading", 14, grpcUnavailable, 503, FamilyWait, true},
	CoordinatorNotAvailable:   {"coordinator not available", 15, grpcUnavailable, 503, FamilyPlace, true},
	NotCoordinator:            {"not coordinator", 16, grpcUnavailable, 503, FamilyPlace, true},
	InvalidTopic:              {"invalid topic", 17, grpcInvalidArgument, 400, FamilyCaller, false},
	RecordListTooLarge:        {"record list too large", 18, grpcInvalidArgument, 413, FamilyLimit, false},
	NotEnoughReplicas:         {"not enough replicas", 19, grpcUnavailable, 503, FamilyWait, true},
	InvalidRequiredAcks:       {"invalid required acks", 21, grpcInvalidArgument, 400, FamilyCaller, false},
	IllegalGeneration:         {"illegal generation", 22, grpcAborted, 409, FamilyPlace, false},
	UnknownMember:             {"unknown member", 25, grpcNotFound, 404, FamilyPlace, false},
	UnsupportedVersion:        {"unsupported version", 35, grpcUnimplemented, 400, FamilyCaller, false},
	TopicAlreadyExists:        {"topic already exists", 36, grpcAlreadyExists, 409, FamilyCaller, false},
	InvalidPartitions:         {"invalid partitions", 37, grpcInvalidArgument, 400, FamilyCaller, false},
	InvalidReplicationFactor:  {"invalid replication factor", 38, grpcInvalidArgument, 400, FamilyCaller, false},
	InvalidReplicaAssignment:  {"invalid replica assignment", 39, grpcInvalidArgument, 400, FamilyCaller, false},
	InvalidConfig:             {"invalid config", 40, grpcInvalidArgument, 400, FamilyCaller, false},
	NotController:             {"not controller", 41, grpcUnavailable, 503, FamilyPlace, true},
	InvalidRequest:            {"invalid request", 42, grpcInvalidArgument, 400, FamilyCaller, false},
	UnsupportedFormat:         {"unsupported message format", 43, grpcInvalidArgument, 400, FamilyCaller, false},
	PolicyViolation:           {"policy violation", 44, grpcFailedPrecondition, 403, FamilyCaller, false},
	OutOfOrderSequence:        {"out of order sequence", 45, grpcAborted, 409, FamilyCaller, false},
	DuplicateSequence:         {"duplicate sequence", 46, grpcAlreadyExists, 409, FamilyCaller, false},
	InvalidProducerEpoch:      {"invalid producer epoch", 47, grpcAborted, 409, FamilyPlace, false},
	InvalidTransactionState:   {"invalid transaction state", 48, grpcFailedPrecondition, 409, FamilyCaller, false},
	StorageError:              {"storage error", 56, grpcUnavailable, 503, FamilyDamage, true},
	UnknownProducer:           {"unknown producer", 59, grpcAborted, 409, FamilyCaller, false},
	FencedLeaderEpoch:         {"fenced leader epoch", 74, grpcAborted, 409, FamilyPlace, true},
	UnknownLeaderEpoch:        {"unknown leader epoch", 75, grpcUnavailable, 503, FamilyPlace, true},
	UnsupportedCompression:    {"unsupported compression", 76, grpcInvalidArgument, 400, FamilyCaller, false},
	OffsetNotAvailable:        {"offset not available", 78, grpcUnavailable, 503, FamilyWait, true},
	ProducerFenced:            {"producer fenced", 90, grpcAborted, 409, FamilyPlace, false},
	InvalidRecord:             {"invalid record", 87, grpcInvalidArgument, 400, FamilyCaller, false},
	UnknownTopicID:            {"unknown topic id", 100, grpcNotFound, 404, FamilyPlace, true},
	InconsistentTopicID:       {"inconsistent topic id", 103, grpcNotFound, 404, FamilyPlace, true},
	InvalidTimestamp:          {"invalid timestamp", 32, grpcInvalidArgument, 400, FamilyCaller, false},
	ThrottlingQuotaExceeded:   {"throttling quota exceeded", 89, grpcResourceExhausted, 429, FamilyLimit, true},
	DiskFull:                  {"disk full", 56, grpcResourceExhausted, 507, FamilyLimit, true},
	Closing:                   {"member is closing", 6, grpcUnavailable, 503, FamilyPlace, true},
	OffsetMetadataTooLarge:    {"offset metadata too large", 12, grpcInvalidArgument, 413, FamilyLimit, false},
	InconsistentGroupProtocol: {"inconsistent group protocol", 23, grpcInvalidArgument, 400, FamilyCaller, false},
	InvalidGroupID:            {"invalid group id", 24, grpcInvalidArgument, 400, FamilyCaller, false},
	InvalidSessionTimeout:     {"invalid session timeout", 26, grpcInvalidArgument, 400, FamilyCaller, false},
	RebalanceInProgress:       {"rebalance in progress", 27, grpcAborted, 409, FamilyPlace, false},
	NonEmptyGroup:             {"group is not empty", 68, grpcFailedPrecondition, 409, FamilyCaller, false},
	GroupIDNotFound:           {"group id not found", 69, grpcNotFound, 404, FamilyPlace, false},
	MemberIDRequired:          {"member id required", 79, grpcFailedPrecondition, 409, FamilyCaller, false},
	GroupMaxSizeReached:       {"group has its largest size", 81, grpcResourceExhausted, 429, FamilyLimit, false},
	FencedInstanceID:          {"fenced instance id", 82, grpcAborted, 409, FamilyPlace, false},
	GroupSubscribedToTopic:    {"group is subscribed to the topic", 86, grpcFailedPrecondition, 409, FamilyCaller, false},
	Unreachable:               {"member unreachable", 13, grpcUnavailable, 503, FamilyPlace, true},
	UnknownApp:                {"unknown application", 69, grpcNotFound, 404, FamilyPlace, false},
	UnknownStore:              {"unknown store", 42, grpcNotFound, 404, FamilyCaller, false},
	TaskNotRunning:            {"task is not running", 14, grpcUnavailable, 503, FamilyWait, true},
	TransactionalIDRefused:    {"transactional id refused", 53, grpcUnimplemented, 400, FamilyCaller, false},

	InvalidProducerIDMapping:     {"invalid producer id mapping", 49, grpcAborted, 409, FamilyCaller, false},
	InvalidTransactionTimeout:    {"invalid transaction timeout", 50, grpcInvalidArgument, 400, FamilyCaller, false},
	ConcurrentTransactions:       {"concurrent transactions", 51, grpcUnavailable, 503, FamilyWait, true},
	TransactionCoordinatorFenced: {"transaction coordinator fenced", 52, grpcAborted, 409, FamilyPlace, false},
	OperationNotAttempted:        {"operation not attempted", 55, grpcAborted, 409, FamilyCaller, false},
	UnstableOffsetCommit:         {"unstable offset commit", 88, grpcUnavailable, 503, FamilyWait, true},
	TransactionalIDNotFound:      {"transactional id not found", 105, grpcNotFound, 404, FamilyCaller, false},
	TransactionAbortable:         {"transaction abortable", 120, grpcAborted, 409, FamilyCaller, false},

	ConditionFailed:    {"condition failed", 87, grpcAborted, 412, FamilyCaller, false},
	RecordNotFound:     {"record not found", 1, grpcNotFound, 404, FamilyCaller, false},
	UnknownQueue:       {"unknown queue", 69, grpcNotFound, 404, FamilyCaller, false},
	QueueAlreadyExists: {"queue already exists", 42, grpcAlreadyExists, 409, FamilyCaller, false},
	SubjectsOverlap:    {"subjects overlap", 40, grpcAlreadyExists, 409, FamilyCaller, false},

	TopicDenied:              {"topic authorization failed", 29, grpcPermissionDenied, 403, FamilyCaller, false},
	GroupDenied:              {"group authorization failed", 30, grpcPermissionDenied, 403, FamilyCaller, false},
	ClusterDenied:            {"cluster authorization failed", 31, grpcPermissionDenied, 403, FamilyCaller, false},
	TransactionalIDDenied:    {"transactional id authorization failed", 53, grpcPermissionDenied, 403, FamilyCaller, false},
	SubjectDenied:            {"subject authorization failed", 29, grpcPermissionDenied, 403, FamilyCaller, false},
	AuthenticationFailed:     {"authentication failed", 58, grpcUnauthenticated, 401, FamilyCaller, false},
	LoginUnavailable:         {"login unavailable", 7, grpcUnavailable, 503, FamilyWait, true},
	UnsupportedSASLMechanism: {"unsupported sasl mechanism", 33, grpcUnauthenticated, 401, FamilyCaller, false},
	IllegalSASLState:         {"illegal sasl state", 34, grpcUnauthenticated, 401, FamilyCaller, false},
	ResourceNotFound:         {"resource not found", 91, grpcNotFound, 404, FamilyCaller, false},
	DuplicateResource:        {"duplicate resource", 92, grpcInvalidArgument, 400, FamilyCaller, false},
	UnacceptableCredential:   {"unacceptable credential", 93, grpcInvalidArgument, 400, FamilyCaller, false},

	FencedMemberEpoch:        {"fenced member epoch", 110, grpcAborted, 409, FamilyPlace, false},
	UnreleasedInstanceID:     {"unreleased instance id", 111, grpcAlreadyExists, 409, FamilyCaller, false},
	UnsupportedAssignor:      {"unsupported assignor", 112, grpcInvalidArgument, 400, FamilyCaller, false},
	StaleMemberEpoch:         {"stale member epoch", 113, grpcAborted, 409, FamilyPlace, false},
	InvalidRegularExpression: {"invalid regular expression", 128, grpcInvalidArgument, 400, FamilyCaller, false},
	InvalidRecordState:       {"invalid record state", 121, grpcFailedPrecondition, 409, FamilyCaller, false},
	ShareSessionNotFound:     {"share session not found", 122, grpcNotFound, 404, FamilyPlace, false},
	InvalidShareSessionEpoch: {"invalid share session epoch", 123, grpcAborted, 409, FamilyPlace, false},
	ShareSessionLimitReached: {"share session limit reached", 133, grpcResourceExhausted, 429, FamilyLimit, true},

	UnknownActorType: {"unknown actor type", 42, grpcNotFound, 404, FamilyCaller, false},
	ActorFailed:      {"actor failed", 42, grpcFailedPrecondition, 422, FamilyCaller, false},
	RequestIDReused:  {"request id reused", 42, grpcAlreadyExists, 409, FamilyCaller, false},
	AppNotRunning:    {"application is not running", 14, grpcUnavailable, 503, FamilyWait, true},
	TooManyCalls:     {"too many calls", 89, grpcResourceExhausted, 429, FamilyLimit, true},
	WorkerReplaced:   {"worker replaced", 42, grpcFailedPrecondition, 409, FamilyCaller, false},
}

// Kafka returns the error code of the Kafka protocol.
func (c Code) Kafka() int16 { return c.row().kafka }

// GRPC returns the gRPC status number.
func (c Code) GRPC() uint32 { return c.row().grpc }

// HTTP returns the HTTP status.
func (c Code) HTTP() int { return c.row().http }

// Denied reports whether the code says that the rules do not allow something.
func (c Code) Denied() bool { return c.row().grpc == grpcPermissionDenied }

// Family says what the receiver should do.
func (c Code) Family() Family { return c.row().family }

// Retryable reports whether the same request may succeed later.
func (c Code) Retryable() bool { return c.row().retry }

// String returns the code's name in words.
func (c Code) String() string { return c.row().name }

// Error makes a bare code usable as the target of errors.Is.
func (c Code) Error() string { return c.row().name }

func (c Code) row() row {
	if c >= codeCount {
		return table[Unknown]
	}
	return table[c]
}

// Reason returns the code's name as gRPC's error details carry it, such as NOT_LEADER. It is stable.
func (c Code) Reason() string { return reasonOf(c.row().name) }

func reasonOf(name string) string { return strings.ToUpper(strings.ReplaceAll(name, " ", "_")) }

// CodeOfReason returns the code that has the name; ok is false for a name of a newer build.
func CodeOfReason(reason string) (c Code, ok bool) {
	c, ok = reasons[reason]
	return c, ok
}

// CodeOfKafka returns the code that an error number of the Kafka protocol stands for: the first, where several travel under it.
func CodeOfKafka(number int16) (c Code, ok bool) {
	for c := range codeCount {
		if table[c].kafka == number {
			return c, true
		}
	}
	return Unknown, false
}

var reasons = func() map[string]Code {
	m := make(map[string]Code, codeCount)
	for c := None; c < codeCount; c++ {
		m[reasonOf(table[c].name)] = c
	}
	return m
}()
