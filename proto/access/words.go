package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
)

// Operation is an action on a resource. The numbers are Kafka's.
type Operation uint8

// The operations. In an ACL, All stands for every operation; Read, Write, Delete and Alter also allow Describe, and AlterConfigs
// allows DescribeConfigs.
const (
	All Operation = iota + 2
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
)

// Operations is a set of operations, with bit n for the operation with the number n, as in Kafka's responses (KIP-430).
type Operations uint32

// Has reports whether the set has an operation.
func (s Operations) Has(o Operation) bool { return s&(1<<o) != 0 }

// Kind is a resource type. The numbers are Kafka's.
type Kind uint8

// The kinds. A Subject is a core NATS subject: Write allows publishing, Read allows subscribing, and the name in an ACL may
// contain NATS wildcards. Kafka has no such resource type, so its tools are not shown these ACLs.
const (
	Topic           Kind = 2
	Group           Kind = 3
	Cluster         Kind = 4
	TransactionalID Kind = 5
	Subject         Kind = 100
)

// ClusterName is the name of the one resource of the kind Cluster.
const ClusterName = "kafka-cluster"

// Operations returns the operations that apply to resources of a kind.
func (k Kind) Operations() Operations {
	switch k {
	case Topic:
		return 1<<Read | 1<<Write | 1<<Create | 1<<Delete | 1<<Alter | 1<<Describe | 1<<DescribeConfigs | 1<<AlterConfigs
	case Group:
		return 1<<Read | 1<<Delete | 1<<Describe | 1<<DescribeConfigs | 1<<AlterConfigs // as Kafka
	case Cluster:
		return 1<<Create | 1<<Alter | 1<<Describe | 1<<ClusterAction | 1<<DescribeConfigs | 1<<AlterConfigs | 1<<IdempotentWrite
	case TransactionalID:
		return 1<<Write | 1<<Describe
	case Subject:
		return 1<<Read | 1<<Write
	}
	return 0
}

// Pattern says how the name in an ACL is matched. The numbers are Kafka's.
type Pattern uint8

// The patterns. The literal name "*" matches every name. Matching is only for filters, and selects all ACLs that apply to the
// name.
const (
	Matching Pattern = iota + 2
	Literal
	Prefixed
)

// Permission says whether an ACL allows or denies. The numbers are Kafka's.
type Permission uint8

// The permissions. Deny takes precedence over Allow.
const (
	Deny Permission = iota + 2
	Allow
)

var (
	operations = map[Operation]string{
		All: "all", Read: "read", Write: "write", Create: "create", Delete: "delete", Alter: "alter", Describe: "describe",
		ClusterAction: "cluster-action", DescribeConfigs: "describe-configs", AlterConfigs: "alter-configs",
		IdempotentWrite: "idempotent-write",
	}
	kinds = map[Kind]string{
		Topic: "topic", Group: "group", Cluster: "cluster", TransactionalID: "transactional-id", Subject: "subject",
	}
	patterns    = map[Pattern]string{Matching: "match", Literal: "literal", Prefixed: "prefixed"}
	permissions = map[Permission]string{Deny: "deny", Allow: "allow"}
)

// String returns the word that ParseOperation reads.
func (o Operation) String() string { return wordOf(operations, o) }

// String returns the word that ParseKind reads.
func (k Kind) String() string { return wordOf(kinds, k) }

// String returns the pattern's word.
func (p Pattern) String() string { return wordOf(patterns, p) }

// String returns "allow" or "deny".
func (p Permission) String() string { return wordOf(permissions, p) }

// ParseOperation reads a word such as "describe-configs", also as Kafka spells it. Error: fault.InvalidRequest.
func ParseOperation(word string) (Operation, error) { return parse(operations, "operation", word) }

// ParseKind reads a word such as "topic", also as Kafka spells it. Error: fault.InvalidRequest.
func ParseKind(word string) (Kind, error) { return parse(kinds, "kind of resource", word) }

func wordOf[T ~uint8](words map[T]string, v T) string {
	if word, ok := words[v]; ok {
		return word
	}
	return fmt.Sprintf("unknown (%d)", uint8(v))
}

func parse[T ~uint8](words map[T]string, what, word string) (T, error) {
	bare := strings.NewReplacer("-", "", "_", "")
	var known []string
	for v, w := range words {
		if strings.EqualFold(bare.Replace(w), bare.Replace(word)) {
			return v, nil
		}
		known = append(known, w)
	}
	slices.Sort(known)
	return 0, fault.New(fault.InvalidRequest, "%.40q is no %s", word, what).WithHint("take one of %s", strings.Join(known, ", "))
}
