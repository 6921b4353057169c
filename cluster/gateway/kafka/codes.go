package kafka

// Clients know some error codes of each key, and take any other for a fault of the broker: the Java consumer
// throws an IllegalStateException at a Fetch that says LEADER_NOT_AVAILABLE, and librdkafka gives a record
// up that was refused with THROTTLING_QUOTA_EXCEEDED. So a refusal goes out as the nearest one that they
// know. The tables follow what the Java client and librdkafka do with the answers of each key.

import (
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
)

// vocabulary is what the clients of one key know. A refusal that is not among codes, or is known to later
// versions only, is told as instead says; without a word there as again, where the same request may succeed
// later, and as never, where it will not.
type vocabulary struct {
	codes        []fault.Code
	later        map[fault.Code]int16 // the first version whose clients know it, where older ones do not
	instead      map[fault.Code]fault.Code
	again, never fault.Code
}

// vocabularies has the keys whose clients are particular. Those of the others, which administer, hand every
// code of Kafka's table to who asked, and repeat the request where the table says that it is worth it.
var vocabularies = map[int16]*vocabulary{
	keyProduce: {
		codes: []fault.Code{
			fault.CorruptRecord, fault.UnknownTopicOrPartition, fault.LeaderNotAvailable, fault.NotLeader,
			fault.RequestTimedOut, fault.RecordTooLarge, fault.InvalidTopic, fault.RecordListTooLarge,
			fault.NotEnoughReplicas, fault.InvalidRequiredAcks, fault.InvalidTimestamp, fault.UnsupportedVersion,
			fault.InvalidRequest, fault.UnsupportedFormat, fault.PolicyViolation, fault.OutOfOrderSequence,
			fault.DuplicateSequence, fault.InvalidProducerEpoch, fault.InvalidTransactionState, fault.StorageError,
			fault.UnknownProducer, fault.UnsupportedCompression, fault.InvalidRecord, fault.UnknownTopicID,
			fault.TransactionalIDRefused, fault.InvalidProducerIDMapping, fault.ConcurrentTransactions,
			fault.TransactionAbortable,
		},
		later: map[fault.Code]int16{fault.StorageError: 4, fault.TransactionAbortable: 11, fault.ConcurrentTransactions: 12},
		instead: map[fault.Code]fault.Code{
			fault.StorageError: fault.NotLeader, fault.ProducerFenced: fault.InvalidProducerEpoch,
			fault.TransactionAbortable: fault.InvalidTransactionState,
		},
		// Nothing was written: the same again, without new metadata. Also where a transaction's coordinator is away.
		again: fault.NotEnoughReplicas,
		never: fault.Unknown,
	},
	keyFetch: {
		codes: []fault.Code{
			fault.OffsetOutOfRange, fault.CorruptRecord, fault.UnknownTopicOrPartition, fault.NotLeader,
			fault.StorageError, fault.FencedLeaderEpoch, fault.UnknownLeaderEpoch, fault.UnknownTopicID,
			fault.InconsistentTopicID,
		},
		later: map[fault.Code]int16{fault.StorageError: 6},
		again: fault.NotLeader,
		never: fault.Unknown,
	},
	keyListOffsets: {
		codes: []fault.Code{
			fault.CorruptRecord, fault.UnknownTopicOrPartition, fault.LeaderNotAvailable, fault.NotLeader,
			fault.RequestTimedOut, fault.UnsupportedVersion, fault.InvalidRequest, fault.UnsupportedFormat,
			fault.StorageError, fault.FencedLeaderEpoch, fault.UnknownLeaderEpoch, fault.OffsetNotAvailable,
		},
		later: map[fault.Code]int16{fault.OffsetNotAvailable: 5},
		again: fault.LeaderNotAvailable,
		never: fault.Unknown,
	},
	keyMetadata: {
		codes: []fault.Code{
			fault.UnknownTopicOrPartition, fault.LeaderNotAvailable, fault.InvalidTopic, fault.UnknownTopicID,
		},
		again: fault.LeaderNotAvailable,
		never: fault.UnknownTopicOrPartition, // a topic that could not be made is none
	},
	keyOffsetForLeaderEpoch: {
		codes: []fault.Code{
			fault.UnknownTopicOrPartition, fault.NotLeader, fault.StorageError, fault.FencedLeaderEpoch,
			fault.UnknownLeaderEpoch,
		},
		again: fault.NotLeader,
		never: fault.Unknown,
	},
	keyDescribeProducers: {
		codes: []fault.Code{
			fault.UnknownTopicOrPartition, fault.NotLeader, fault.InvalidTopic, fault.InvalidRequest,
		},
		again: fault.NotLeader,
		never: fault.Unknown,
	},
	keyInitProducerID: transactional(4, 5, fault.InvalidTransactionTimeout),
	keyAddPartitionsToTxn: transactional(2, 5, fault.UnknownTopicOrPartition, fault.OperationNotAttempted,
		fault.InvalidTopic),
	keyAddOffsetsToTxn: transactional(2, 4, fault.InvalidGroupID),
	keyEndTxn:          transactional(2, 4),
	keyTxnOffsetCommit: {
		codes: []fault.Code{
			fault.UnknownTopicOrPartition, fault.OffsetMetadataTooLarge, fault.CoordinatorLoadInProgress,
			fault.CoordinatorNotAvailable, fault.NotCoordinator, fault.IllegalGeneration, fault.InvalidGroupID,
			fault.UnknownMember, fault.FencedInstanceID, fault.InvalidRequest, fault.InvalidProducerEpoch,
			fault.InvalidTransactionState, fault.InvalidProducerIDMapping, fault.ConcurrentTransactions,
			fault.TransactionalIDRefused, fault.UnknownTopicID, fault.TransactionAbortable,
		},
		later: map[fault.Code]int16{
			fault.CoordinatorLoadInProgress: 2, fault.TransactionAbortable: 4, fault.ConcurrentTransactions: 5,
			fault.UnknownTopicID: txnOffsetCommitTopicIDs,
		},
		instead: map[fault.Code]fault.Code{
			fault.ProducerFenced: fault.InvalidProducerEpoch, fault.TransactionAbortable: fault.InvalidTransactionState,
			// These would end the Java producer, which aborts and goes on at an illegal generation.
			fault.GroupIDNotFound: fault.IllegalGeneration, fault.RebalanceInProgress: fault.IllegalGeneration,
		},
		again: fault.CoordinatorNotAvailable,
		never: fault.Unknown,
	},
	keyWriteTxnMarkers: {
		codes: []fault.Code{
			fault.UnknownTopicOrPartition, fault.NotLeader, fault.InvalidTopic, fault.InvalidRequest,
			fault.InvalidProducerEpoch, fault.InvalidTransactionState, fault.TransactionCoordinatorFenced,
		},
		instead: map[fault.Code]fault.Code{fault.ProducerFenced: fault.InvalidProducerEpoch},
		again:   fault.NotLeader,
		never:   fault.Unknown,
	},
	keyDescribeTransactions: {
		codes: []fault.Code{
			fault.CoordinatorLoadInProgress, fault.CoordinatorNotAvailable, fault.NotCoordinator, fault.InvalidRequest,
			fault.TransactionalIDRefused, fault.TransactionalIDNotFound,
		},
		again: fault.CoordinatorNotAvailable,
		never: fault.Unknown,
	},
	keyListTransactions: {
		codes: []fault.Code{fault.CoordinatorLoadInProgress},
		again: fault.CoordinatorLoadInProgress, // the Java client gives a member up at any other
		never: fault.Unknown,
	},

	keyCreateTopics:     quotaSince(6),
	keyDeleteTopics:     quotaSince(5),
	keyCreatePartitions: quotaSince(3),

	keyOffsetCommit: {
		codes: []fault.Code{
			fault.UnknownTopicOrPartition, fault.OffsetMetadataTooLarge, fault.CoordinatorLoadInProgress,
			fault.CoordinatorNotAvailable, fault.NotCoordinator, fault.IllegalGeneration, fault.InvalidGroupID,
			fault.UnknownMember, fault.RebalanceInProgress, fault.FencedInstanceID,
		},
		instead: map[fault.Code]fault.Code{fault.GroupIDNotFound: fault.IllegalGeneration},
		again:   fault.CoordinatorNotAvailable,
		never:   fault.Unknown,
	},
	keyOffsetFetch: {
		codes: []fault.Code{
			fault.UnknownTopicOrPartition, fault.CoordinatorLoadInProgress, fault.NotCoordinator, fault.InvalidGroupID,
		},
		again: fault.NotCoordinator, // COORDINATOR_NOT_AVAILABLE ends the Java consumer here
		never: fault.Unknown,
	},
	keyFindCoordinator: {
		codes: []fault.Code{
			fault.CoordinatorLoadInProgress, fault.CoordinatorNotAvailable, fault.InvalidGroupID, fault.InvalidRequest,
			fault.TransactionalIDRefused, fault.UnsupportedVersion,
		},
		again: fault.CoordinatorNotAvailable,
		never: fault.Unknown,
	},
	keyJoinGroup: {
		codes: []fault.Code{
			fault.CoordinatorLoadInProgress, fault.CoordinatorNotAvailable, fault.NotCoordinator,
			fault.InconsistentGroupProtocol, fault.InvalidGroupID, fault.UnknownMember, fault.InvalidSessionTimeout,
			fault.UnsupportedVersion, fault.MemberIDRequired, fault.GroupMaxSizeReached, fault.FencedInstanceID,
		},
		instead: map[fault.Code]fault.Code{
			fault.RebalanceInProgress: fault.CoordinatorLoadInProgress, fault.IllegalGeneration: fault.UnknownMember,
		},
		again: fault.CoordinatorNotAvailable,
		never: fault.Unknown,
	},
	keySyncGroup: {
		codes: []fault.Code{
			fault.CoordinatorNotAvailable, fault.NotCoordinator, fault.IllegalGeneration,
			fault.InconsistentGroupProtocol, fault.InvalidGroupID, fault.UnknownMember, fault.RebalanceInProgress,
			fault.FencedInstanceID,
		},
		// A coordinator that loads does not know of the round under way: the members join again.
		instead: map[fault.Code]fault.Code{fault.CoordinatorLoadInProgress: fault.RebalanceInProgress},
		again:   fault.CoordinatorNotAvailable,
		never:   fault.Unknown,
	},
	keyHeartbeat: {
		codes: []fault.Code{
			fault.CoordinatorNotAvailable, fault.NotCoordinator, fault.IllegalGeneration, fault.InvalidGroupID,
			fault.UnknownMember, fault.RebalanceInProgress, fault.FencedInstanceID,
		},
		// A coordinator that loads has lost nobody yet: the member stays and asks again at its next beat.
		instead: map[fault.Code]fault.Code{fault.CoordinatorLoadInProgress: fault.None},
		again:   fault.CoordinatorNotAvailable,
		never:   fault.Unknown,
	},
	keyLeaveGroup:     coordinated(fault.UnknownMember, fault.FencedInstanceID),
	keyDescribeGroups: coordinated(fault.GroupIDNotFound),
	keyDeleteGroups:   coordinated(fault.GroupIDNotFound, fault.NonEmptyGroup),
	keyOffsetDelete: coordinated(fault.GroupIDNotFound, fault.NonEmptyGroup, fault.GroupSubscribedToTopic,
		fault.UnknownTopicOrPartition),
	keyListGroups: {
		codes: []fault.Code{fault.CoordinatorLoadInProgress, fault.CoordinatorNotAvailable},
		again: fault.CoordinatorNotAvailable,
		never: fault.Unknown,
	},
}

// denials has, for the keys with a vocabulary, the refusals of the rules that Kafka gives. Any other is told as the first.
var denials = map[int16][]fault.Code{
	keyProduce:              {fault.TopicDenied, fault.TransactionalIDDenied},
	keyFetch:                {fault.TopicDenied},
	keyListOffsets:          {fault.TopicDenied},
	keyMetadata:             {fault.TopicDenied},
	keyOffsetForLeaderEpoch: {fault.TopicDenied},
	keyDescribeProducers:    {fault.TopicDenied},
	keyInitProducerID:       {fault.ClusterDenied, fault.TransactionalIDDenied},
	keyAddPartitionsToTxn:   {fault.TransactionalIDDenied, fault.TopicDenied},
	keyAddOffsetsToTxn:      {fault.TransactionalIDDenied, fault.GroupDenied},
	keyEndTxn:               {fault.TransactionalIDDenied},
	keyTxnOffsetCommit:      {fault.TransactionalIDDenied, fault.GroupDenied, fault.TopicDenied},
	keyWriteTxnMarkers:      {fault.ClusterDenied},
	keyDescribeTransactions: {fault.TransactionalIDDenied},
	keyOffsetCommit:         {fault.GroupDenied, fault.TopicDenied},
	keyOffsetFetch:          {fault.GroupDenied, fault.TopicDenied},
	keyOffsetDelete:         {fault.GroupDenied, fault.TopicDenied},
	keyFindCoordinator:      {fault.GroupDenied, fault.TransactionalIDDenied},
	keyJoinGroup:            {fault.GroupDenied},
	keySyncGroup:            {fault.GroupDenied},
	keyHeartbeat:            {fault.GroupDenied},
	keyLeaveGroup:           {fault.GroupDenied},
	keyDescribeGroups:       {fault.GroupDenied},
	keyDeleteGroups:         {fault.GroupDenied},
	keyListGroups:           {fault.GroupDenied},
}

// coordinated is what the clients know of a request that they send to a group's coordinator, and more.
func coordinated(more ...fault.Code) *vocabulary {
	return &vocabulary{
		codes: append(more, fault.CoordinatorLoadInProgress, fault.CoordinatorNotAvailable, fault.NotCoordinator,
			fault.InvalidGroupID),
		again: fault.CoordinatorNotAvailable,
		never: fault.Unknown,
	}
}

// transactional is what the clients know of a request that they send to the coordinator of a transactional id, and more.
// PRODUCER_FENCED and TRANSACTION_ABORTABLE came with the versions that are named.
func transactional(fenced, abortable int16, more ...fault.Code) *vocabulary {
	return &vocabulary{
		codes: append(more, fault.CoordinatorLoadInProgress, fault.CoordinatorNotAvailable, fault.NotCoordinator,
			fault.InvalidRequest, fault.InvalidProducerEpoch, fault.InvalidTransactionState, fault.InvalidProducerIDMapping,
			fault.ConcurrentTransactions, fault.TransactionalIDRefused, fault.ProducerFenced, fault.TransactionAbortable),
		later: map[fault.Code]int16{fault.ProducerFenced: fenced, fault.TransactionAbortable: abortable},
		instead: map[fault.Code]fault.Code{
			fault.ProducerFenced: fault.InvalidProducerEpoch, fault.TransactionAbortable: fault.InvalidTransactionState,
		},
		again: fault.CoordinatorNotAvailable,
		never: fault.Unknown,
	}
}

// quotaSince is any code, but THROTTLING_QUOTA_EXCEEDED from a version on.
func quotaSince(version int16) *vocabulary {
	return &vocabulary{
		later: map[fault.Code]int16{fault.ThrottlingQuotaExceeded: version},
		again: fault.RequestTimedOut,
	}
}

// knows reports whether the clients of a version know a code. Without codes they know all.
func (v *vocabulary) knows(code fault.Code, version int16) bool {
	for c, since := range v.later {
		if c.Kafka() == code.Kafka() && version < since {
			return false
		}
	}
	if len(v.codes) == 0 || code.Kafka() == fault.Unknown.Kafka() {
		return true
	}
	for _, c := range v.codes {
		if c.Kafka() == code.Kafka() {
			return true
		}
	}
	return false
}

// told is the refusal that the clients of a key and version are told for a code.
func told(key, version int16, code fault.Code) fault.Code {
	if known := denials[key]; code.Denied() && known != nil {
		return known[max(slices.Index(known, code), 0)]
	}
	v := vocabularies[key]
	if code == fault.None || v == nil || v.knows(code, version) {
		return code
	}
	if nearest, ok := v.instead[code]; ok {
		return nearest
	}
	if code.Retryable() || code == fault.AuthenticationFailed { // a login that has just ended: the next connection has a new one
		return v.again
	}
	return v.never
}

// code is the error code of a refusal in the answer to k, 0 for nil.
func (k *call) code(err error) int16 {
	if err == nil {
		return 0
	}
	return told(k.key, k.version, fault.CodeOf(err)).Kafka()
}
