package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/fault"
)

// codes maps the Kafka error codes that the error table lacks, or for which the table's first match is not what Kafka means.
var codes = map[int16]fault.Code{
	kerr.NotEnoughReplicasAfterAppend.Code:       fault.NotEnoughReplicas,
	kerr.BrokerNotAvailable.Code:                 fault.LeaderNotAvailable,
	kerr.ReplicaNotAvailable.Code:                fault.LeaderNotAvailable,
	kerr.TransactionalIDAuthorizationFailed.Code: fault.TransactionalIDDenied,
	kerr.TopicDeletionDisabled.Code:              fault.PolicyViolation,
}

var hints = map[int16]string{
	kerr.TopicAuthorizationFailed.Code: "allow this user to read the inputs, to write the outputs, and everything on the topics " +
		"whose names begin with the application's",
	kerr.GroupAuthorizationFailed.Code:           "allow this user to read the group that is named as the application",
	kerr.ClusterAuthorizationFailed.Code:         "allow this user to do that on the cluster; before Kafka 2.8 writing needs IdempotentWrite",
	kerr.TransactionalIDAuthorizationFailed.Code: "allow this user to write the transactional ids that begin with the application's name",
	kerr.SaslAuthenticationFailed.Code:           "check the user's name and password, or the token",
	kerr.UnsupportedSaslMechanism.Code:           "choose a SASL mechanism that the broker has enabled",
	kerr.IllegalSaslState.Code:                   "leave SASL out, or give the address of a listener that requires authentication",
	kerr.MessageTooLarge.Code:                    "raise max.message.bytes of the topic, or write smaller records",
	kerr.RecordListTooLarge.Code:                 "raise segment.bytes of the topic, or write smaller records",
	kerr.InvalidReplicationFactor.Code:           "set Replicas to no more than there are brokers",
	kerr.NotEnoughReplicas.Code:                  "see that the topic has min.insync.replicas replicas, and that their brokers run",
	kerr.PolicyViolation.Code:                    "see what the cluster demands of topics; a hosted one often wants Replicas to be 3",
	kerr.InvalidTimestamp.Code:                   "raise message.timestamp.after.max.ms or message.timestamp.before.max.ms of the topic",
	kerr.OffsetMetadataTooLarge.Code:             "raise offset.metadata.max.bytes of the brokers",
	kerr.InvalidTransactionTimeout.Code: "give the topology a shorter transaction timeout, or raise transaction.max.timeout.ms " +
		"of the brokers",
	kerr.CoordinatorNotAvailable.Code: "if it lasts: with fewer than three brokers Kafka needs lower offsets.topic.replication.factor, " +
		"transaction.state.log.replication.factor and transaction.state.log.min.isr",
}

// brokerError converts a broker's error code to a fault, and 0 to nil. said is the broker's error message, if any.
func brokerError(number int16, said *string, format string, args ...any) error {
	if number == 0 {
		return nil
	}
	known := kerr.TypedErrorForCode(number)
	code, ok := codes[number]
	if !ok {
		code, ok = fault.CodeOfKafka(number)
	}
	switch {
	case ok:
	case known.Retriable:
		code = fault.RequestTimedOut
	default:
		code = fault.Unknown
	}
	why := strings.ToLower(strings.ReplaceAll(known.Message, "_", " "))
	if known.Code != number {
		why = fmt.Sprintf("error %d", number)
	}
	if said != nil && *said != "" {
		why += ": " + *said
	}
	return fault.New(code, "%s: %s", fmt.Sprintf(format, args...), why).WithHint("%s", hints[number])
}

// NotAdmitted returns the fault for a client error that is an authentication or authorization failure, and nil for all others.
func NotAdmitted(err error, what string) error {
	f := requestError(err, what)
	if code := fault.CodeOf(f); code.Denied() || code == fault.AuthenticationFailed {
		return f
	}
	return nil
}

// requestError returns the fault for a request without a response.
func requestError(err error, what string) error {
	var refused *kerr.Error
	var alert *net.OpError
	switch {
	case errors.As(err, &refused):
		_, said, _ := strings.Cut(err.Error(), refused.Error()+": ") // the broker's message about the authentication failure
		return brokerError(refused.Code, &said, "%s", what)
	case errors.Is(err, fault.LoginUnavailable):
		return fault.New(fault.LoginUnavailable, "%s: %w", what, err)
	case errors.As(err, &alert) && alert.Op == "remote error" && strings.Contains(alert.Error(), "certificate"): // tls exports no alerts
		return fault.New(fault.AuthenticationFailed, "%s: the broker does not take this client's certificate: %w", what, err).
			WithHint("give one that has not expired, signed by an authority that the cluster trusts for clients")
	case errors.Is(err, context.Canceled), errors.Is(err, kgo.ErrClientClosed):
		return fault.New(fault.Closing, "%s: %w", what, err)
	case errors.Is(err, context.DeadlineExceeded):
		return fault.New(fault.RequestTimedOut, "%s: no response in time", what)
	case strings.Contains(err.Error(), "broker is too old"): // franz-go does not export it
		return fault.New(fault.UnsupportedVersion, "%s: the broker does not know it", what).WithHint("use Kafka 3.0 or later")
	}
	return fault.New(fault.Unreachable, "%s: %w", what, err)
}

// missingInResponse returns the fault for an item that a response omits, as responses of a throttling broker do.
func missingInResponse(what string) error {
	return fault.New(fault.RequestTimedOut, "the broker's response omits %s", what)
}

func nameOf(p host.Partition) string { return fmt.Sprintf("%s/%d", p.Topic, p.Number) }
