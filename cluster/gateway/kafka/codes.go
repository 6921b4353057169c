package kafka

// For each API key, clients handle only some error codes, and treat any other as a broker bug: the Java consumer throws an
// IllegalStateException if a Fetch returns LEADER_NOT_AVAILABLE, and librdkafka fails a record that was rejected with
// THROTTLING_QUOTA_EXCEEDED. So every error is sent as the nearest code that clients handle. The tables follow what the Java
// client and librdkafka do with the responses of each API key.

import (
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
)

// knownCodes is the error codes that clients handle for one API key. A code that is not in codes, or that only later versions
// handle, is replaced by its entry in instead. Without an entry it is replaced by again if the request may succeed later, and by
// never otherwise.
type knownCodes struct {
	codes        []fault.Code
	later        map[fault.Code]int16 // the first version whose clients handle the code
	instead      map[fault.Code]fault.Code
	again, never fault.Code
}

// knownCodesByKey has the API keys whose clients handle only some codes. For the other keys, the admin APIs, clients pass every code
// of Kafka's table to the caller, and retry if the table marks it retriable.
var knownCodesByKey = map[int16]*knownCodes{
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
		// Nothing was written: retry without refreshing metadata. Also used if the transaction coordinator is unavailable.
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
		never: fault.UnknownTopicOrPartition, // a topic that could not be created does not exist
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
		fault.InvalidTopic, fault.PolicyViolation),
	keyAddOffsetsToTxn: transactional(2, 4, fault.InvalidGroupID),
	keyEndTxn:          transactional(2, 4),
	keyTxnOffsetCommit: {
		codes: []fault.Code{
			fault.UnknownTopicOrPartition, fault.OffsetMetadataTooLarge, fault.CoordinatorLoadInProgress,
			fault.CoordinatorNotAvailable, fault.NotCoordinator, fault.IllegalGeneration, fault.InvalidGroupID,
			fault.UnknownMember, fault.FencedInstanceID, fault.InvalidRequest, fault.InvalidProducerEpoch,
			fault.InvalidTransactionState, fault.InvalidProducerIDMapping, fault.ConcurrentTransactions,
			fault.TransactionalIDRefused, fault.UnknownTopicID, fault.TransactionAbortable, fault.StaleMemberEpoch, fault.GroupIDNotFound,
		},
		later: map[fault.Code]int16{
			fault.CoordinatorLoadInProgress: 2, fault.TransactionAbortable: 4, fault.ConcurrentTransactions: 5,
			fault.UnknownTopicID: txnOffsetCommitTopicIDs, fault.StaleMemberEpoch: 6, fault.GroupIDNotFound: 6,
		},
		instead: map[fault.Code]fault.Code{
			fault.ProducerFenced: fault.InvalidProducerEpoch, fault.TransactionAbortable: fault.InvalidTransactionState,
			// These would be fatal to the Java producer, whereas on ILLEGAL_GENERATION it aborts and continues.
			fault.GroupIDNotFound: fault.IllegalGeneration, fault.RebalanceInProgress: fault.IllegalGeneration,
			fault.StaleMemberEpoch: fault.IllegalGeneration,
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
		again: fault.CoordinatorLoadInProgress, // any other code is fatal to a Java group member
		never: fault.Unknown,
	},

	keyShareGroupHeartbeat: coordinated(fault.GroupIDNotFound, fault.UnknownMember, fault.FencedMemberEpoch, fault.GroupMaxSizeReached,
		fault.InvalidRequest, fault.UnsupportedVersion),
	keyShareGroupDescribe:   coordinated(fault.GroupIDNotFound),
	keyShareFetch:           shareSessionCodes(),
	keyShareAcknowledge:     shareSessionCodes(),
	keyDescribeShareOffsets: shareOffsetCodes(),
	keyAlterShareOffsets:    shareOffsetCodes(),
	keyDeleteShareOffsets:   shareOffsetCodes(),

	keyCreateTopics:     quotaSince(6),
	keyDeleteTopics:     quotaSince(5),
	keyCreatePartitions: quotaSince(3),

	keyOffsetCommit: {
		codes: []fault.Code{
			fault.UnknownTopicOrPartition, fault.OffsetMetadataTooLarge, fault.CoordinatorLoadInProgress,
			fault.CoordinatorNotAvailable, fault.NotCoordinator, fault.IllegalGeneration, fault.InvalidGroupID,
			fault.UnknownMember, fault.RebalanceInProgress, fault.FencedInstanceID,
			fault.GroupIDNotFound, fault.StaleMemberEpoch, fault.UnknownTopicID,
		},
		later:   map[fault.Code]int16{fault.GroupIDNotFound: 9, fault.StaleMemberEpoch: 9, fault.UnknownTopicID: offsetCommitTopicIDs},
		instead: map[fault.Code]fault.Code{fault.GroupIDNotFound: fault.IllegalGeneration, fault.StaleMemberEpoch: fault.IllegalGeneration},
		again:   fault.CoordinatorNotAvailable,
		never:   fault.Unknown,
	},
	keyOffsetFetch: {
		codes: []fault.Code{
			fault.UnknownTopicOrPartition, fault.CoordinatorLoadInProgress, fault.NotCoordinator, fault.InvalidGroupID,
			fault.UnknownMember, fault.StaleMemberEpoch, fault.UnknownTopicID,
		},
		later: map[fault.Code]int16{fault.UnknownMember: 9, fault.StaleMemberEpoch: 9, fault.UnknownTopicID: offsetFetchTopicIDs},
		again: fault.NotCoordinator, // COORDINATOR_NOT_AVAILABLE is fatal to the Java consumer here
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
		// A loading coordinator does not know the rebalance in progress, so the group members rejoin.
		instead: map[fault.Code]fault.Code{fault.CoordinatorLoadInProgress: fault.RebalanceInProgress},
		again:   fault.CoordinatorNotAvailable,
		never:   fault.Unknown,
	},
	keyHeartbeat: {
		codes: []fault.Code{
			fault.CoordinatorNotAvailable, fault.NotCoordinator, fault.IllegalGeneration, fault.InvalidGroupID,
			fault.UnknownMember, fault.RebalanceInProgress, fault.FencedInstanceID,
		},
		// A loading coordinator has evicted nobody yet, so the group member stays until its next heartbeat.
		instead: map[fault.Code]fault.Code{fault.CoordinatorLoadInProgress: fault.None},
		again:   fault.CoordinatorNotAvailable,
		never:   fault.Unknown,
	},
	keyLeaveGroup:     coordinated(fault.UnknownMember, fault.FencedInstanceID),
	keyDescribeGroups: coordinated(fault.GroupIDNotFound),
	keyDeleteGroups:   coordinated(fault.GroupIDNotFound, fault.NonEmptyGroup),
	keyOffsetDelete: coordinated(fault.GroupIDNotFound, fault.NonEmptyGroup, fault.GroupSubscribedToTopic,
		fault.UnknownTopicOrPartition),
	keyConsumerGroupHeartbeat: coordinated(fault.InvalidRequest, fault.GroupIDNotFound, fault.UnknownMember, fault.FencedMemberEpoch,
		fault.UnsupportedAssignor, fault.UnreleasedInstanceID, fault.FencedInstanceID, fault.GroupMaxSizeReached,
		fault.InvalidRegularExpression, fault.UnsupportedVersion),
	keyConsumerGroupDescribe: coordinated(fault.GroupIDNotFound),
	keyListGroups: {
		codes: []fault.Code{fault.CoordinatorLoadInProgress, fault.CoordinatorNotAvailable},
		again: fault.CoordinatorNotAvailable,
		never: fault.Unknown,
	},
}

// denials has the authorization errors that Kafka returns for each API key in knownCodesByKey. Any other denial is sent as the
// first of them.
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
	keyShareGroupHeartbeat:  {fault.GroupDenied, fault.TopicDenied},
	keyShareGroupDescribe:   {fault.GroupDenied, fault.TopicDenied},
	keyShareFetch:           {fault.GroupDenied, fault.TopicDenied},
	keyShareAcknowledge:     {fault.GroupDenied, fault.TopicDenied},
	keyDescribeShareOffsets: {fault.GroupDenied, fault.TopicDenied},
	keyAlterShareOffsets:    {fault.GroupDenied, fault.TopicDenied},
	keyDeleteShareOffsets:   {fault.GroupDenied, fault.TopicDenied},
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

	keyConsumerGroupHeartbeat: {fault.GroupDenied, fault.TopicDenied},
	keyConsumerGroupDescribe:  {fault.GroupDenied, fault.TopicDenied},
}

// coordinated returns the codes that clients handle for a request to the group coordinator, plus more.
func coordinated(more ...fault.Code) *knownCodes {
	return &knownCodes{
		codes: append(more, fault.CoordinatorLoadInProgress, fault.CoordinatorNotAvailable, fault.NotCoordinator,
			fault.InvalidGroupID),
		again: fault.CoordinatorNotAvailable,
		never: fault.Unknown,
	}
}

// shareSessionCodes returns the codes that clients handle for ShareFetch and ShareAcknowledge.
func shareSessionCodes() *knownCodes {
	return &knownCodes{
		codes: []fault.Code{
			fault.CorruptRecord, fault.UnknownTopicOrPartition, fault.NotLeader, fault.StorageError, fault.UnknownTopicID,
			fault.InvalidRequest, fault.UnsupportedVersion, fault.InvalidRecordState, fault.ShareSessionNotFound,
			fault.InvalidShareSessionEpoch, fault.ShareSessionLimitReached,
		},
		again: fault.NotLeader,
		never: fault.Unknown,
	}
}

// shareOffsetCodes returns the codes that clients handle for the requests about a share group's offsets.
func shareOffsetCodes() *knownCodes {
	return coordinated(fault.GroupIDNotFound, fault.NonEmptyGroup, fault.UnknownTopicOrPartition, fault.InvalidTopic, fault.InvalidRequest,
		fault.UnsupportedVersion)
}

// transactional returns the codes that clients handle for a request to the transaction coordinator, plus more. fenced and
// abortable are the versions that introduced PRODUCER_FENCED (KIP-588) and TRANSACTION_ABORTABLE (KIP-890).
func transactional(fenced, abortable int16, more ...fault.Code) *knownCodes {
	return &knownCodes{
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

// quotaSince allows every code, but THROTTLING_QUOTA_EXCEEDED only from the given version on (KIP-599).
func quotaSince(version int16) *knownCodes {
	return &knownCodes{
		later: map[fault.Code]int16{fault.ThrottlingQuotaExceeded: version},
		again: fault.RequestTimedOut,
	}
}

// knows reports whether the clients of a version handle a code. Without codes, all are allowed.
func (v *knownCodes) knows(code fault.Code, version int16) bool {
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

// told returns the code to send to the clients of an API key and version in place of code.
func told(key, version int16, code fault.Code) fault.Code {
	if known := denials[key]; code.Denied() && known != nil {
		return known[max(slices.Index(known, code), 0)]
	}
	v := knownCodesByKey[key]
	if code == fault.None || v == nil || v.knows(code, version) {
		return code
	}
	if nearest, ok := v.instead[code]; ok {
		return nearest
	}
	if code.Retryable() || code == fault.AuthenticationFailed { // credentials that have just expired: the next connection authenticates again
		return v.again
	}
	return v.never
}

// code returns the Kafka error code for err in the response to k, or 0 for nil.
func (k *call) code(err error) int16 {
	if err == nil {
		return 0
	}
	return told(k.key, k.version, fault.CodeOf(err)).Kafka()
}
