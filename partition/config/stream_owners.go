package config

// Some settings of a stream show its readers, or others, what ACLs could keep from them. Like a connector, each acts with the permissions
// of the user who set it, and stops when that user loses one. The authorizer writes the owners, whatever a request has in their place.

import (
	"slices"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// Owner is a definition.Owner in JSON. The zero Owner needs no ACL.
type Owner struct {
	Name  string `json:"name,omitempty"`
	Host  string `json:"host,omitempty"`
	Life  uint64 `json:"incarnation,omitempty"`
	Super bool   `json:"super,omitempty"`
}

// Authorizer returns an error unless an owner has a permission now.
type Authorizer func(definition.Owner, access.Operation, access.Resource) error

// MayRepublish requires what the owner would need to forward the records: Read on the topic, and Write on the destination. Republish
// must not be nil.
func (s *Stream) MayRepublish(topic string, allows Authorizer) error {
	owner := definition.Owner(s.Republish.Owner)
	if err := allows(owner, access.Read, access.Resource{Kind: access.Topic, Name: topic}); err != nil {
		return err
	}
	return allows(owner, access.Write, access.Resource{Kind: access.Subject, Name: s.RepublishesTo()})
}

// AdvisorySubjects returns the subjects that name advisories.
func (s *Stream) AdvisorySubjects() []string {
	return slices.DeleteFunc(slices.Clone(s.Subjects), func(subject string) bool { return !nats.CapturesAdvisories(subject) })
}

var errNoAdvisoryOwner = fault.New(fault.PolicyViolation, "no user was authorized for the advisories that the stream's subjects match")

// MayCaptureAdvisories requires Read on the AdvisorySubjects and Alter on the cluster, since the stream's readers will see advisories
// whatever their ACLs on the streams concerned. It is nil without such subjects, and an error if they have no owner: 0.3.0 had no
// advisories, and let any user bind them. Use it only with authentication.
func (s *Stream) MayCaptureAdvisories(allows Authorizer) error {
	subjects := s.AdvisorySubjects()
	if len(subjects) == 0 {
		return nil
	}
	if s.AdvisoryOwner == nil {
		return errNoAdvisoryOwner
	}
	owner := definition.Owner(*s.AdvisoryOwner)
	for _, subject := range subjects {
		if err := allows(owner, access.Read, access.Resource{Kind: access.Subject, Name: subject}); err != nil {
			return err
		}
	}
	return allows(owner, access.Alter, access.Resource{Kind: access.Cluster, Name: access.ClusterName})
}
