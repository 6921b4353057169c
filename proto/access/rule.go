package access

import "fmt"

// UserPrefix precedes the user name in the principal of an ACL.
const UserPrefix = "User:"

// Everybody is the principal of ACLs for all users.
const Everybody = UserPrefix + "*"

// Anonymous is the user name of an unauthenticated client, on a node that requires no authentication.
const Anonymous = "ANONYMOUS"

// Resource is the object of an operation. The resource of the kind Cluster has the name ClusterName.
type Resource struct {
	Kind Kind
	Name string
}

// String formats the resource for people: topic "orders".
func (r Resource) String() string {
	if r.Kind == Cluster {
		return "the cluster"
	}
	return fmt.Sprintf("%s %q", r.Kind, r.Name)
}

// Rule is one ACL, as in Kafka: it allows or denies an operation.
type Rule struct {
	Principal  string // UserPrefix and a name, or Everybody
	Host       string // the IP address that the client comes from, or "*"
	Permission Permission
	Operation  Operation
	Kind       Kind
	Name       string
	Pattern    Pattern // Literal or Prefixed
}

// Filter matches ACLs. A zero field matches all. Other fields must be equal, except for Name if the Pattern is Matching.
type Filter struct {
	Principal  string
	Host       string
	Permission Permission
	Operation  Operation
	Kind       Kind
	Name       string
	Pattern    Pattern

	NoSubjects bool // omits ACLs of the kind Subject, as Kafka's tools require
}

// Question is an authorization request: whether a user may perform an operation.
type Question struct {
	User      string // without UserPrefix
	Host      string // IP address; empty: only ACLs for all hosts apply
	Operation Operation
	Resource  Resource
}

// Explanation is the decision on a Question, with its reason.
type Explanation struct {
	Allowed bool
	Rule    *Rule  // the deciding ACL; nil if there is none
	Reason  string // one sentence for people
	Command string // the command line that would allow it, if it is not allowed
}
