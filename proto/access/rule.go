package access

import "fmt"

// UserPrefix stands before the name of a user in the principal of a rule.
const UserPrefix = "User:"

// Everybody is the principal of rules for all users.
const Everybody = UserPrefix + "*"

// Anonymous is the name of who has not logged in, on a member that asks nobody.
const Anonymous = "ANONYMOUS"

// Resource is one thing that can be worked on. That of the kind Cluster has the name ClusterName.
type Resource struct {
	Kind Kind
	Name string
}

// String says it as people do: topic "orders".
func (r Resource) String() string {
	if r.Kind == Cluster {
		return "the cluster"
	}
	return fmt.Sprintf("%s %q", r.Kind, r.Name)
}

// Rule allows or denies an operation: one ACL of Kafka.
type Rule struct {
	Principal  string // UserPrefix and a name, or Everybody
	Host       string // the IP address that the client comes from, or "*"
	Permission Permission
	Operation  Operation
	Kind       Kind
	Name       string
	Pattern    Pattern // Literal or Prefixed
}

// Filter selects rules. A zero field selects all; others must be equal, but for Name with the Pattern Matching.
type Filter struct {
	Principal  string
	Host       string
	Permission Permission
	Operation  Operation
	Kind       Kind
	Name       string
	Pattern    Pattern

	NoSubjects bool // leaves out rules of the kind Subject, as Kafka's tools need it
}

// Question asks whether a user may do something.
type Question struct {
	User      string // without UserPrefix
	Host      string // IP address; empty: only rules for all hosts count
	Operation Operation
	Resource  Resource
}

// Explanation answers a Question.
type Explanation struct {
	Allowed bool
	Rule    *Rule  // the one that decides; nil where none does
	Reason  string // one sentence for people
	Command string // the command line that would allow it, where it is not allowed
}
