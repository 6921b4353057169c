package kafka

// AlterUserScramCredentials, version 0, flexible (KIP-554).
//
// There is one result for each user, whose changes are applied atomically. One request may change both mechanisms of a user; a
// mechanism that appears twice is DUPLICATE_RESOURCE. The client sends a salted password, which is enough to authenticate, so
// only the keys derived from it are passed to the broker.

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
)

func (c *conn) alterUserCredentials(k *call, body []byte) error {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	changes, errs := userChanges(req)
	k.answer = func(o *output) {
		r := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
		for i, err := range errs {
			r.Results = append(r.Results,
				kmsg.AlterUserSCRAMCredentialsResponseResult{User: changes[i].Name, ErrorCode: k.code(err), ErrorMessage: kafkaMessage(err)})
		}
		o.message(r)
	}
	forwardRest(k, changes, errs, func(rest []access.UserChange, done func([]error)) {
		c.s.port.AlterUsers(k.who, rest, c.after(accessTimeoutMs), done)
	})
	return nil
}

// userChanges groups the changes of a request by user, and returns for each user the reason if they are invalid.
func userChanges(req *kmsg.AlterUserSCRAMCredentialsRequest) (changes []access.UserChange, errs []error) {
	places := map[string]int{}
	placeOf := func(name string) int {
		if _, ok := places[name]; !ok {
			places[name] = len(changes)
			changes, errs = append(changes, access.UserChange{Name: name}), append(errs, nil)
		}
		return places[name]
	}
	for _, d := range req.Deletions {
		at := placeOf(d.Name)
		changes[at].Remove = append(changes[at].Remove, access.Mechanism(d.Mechanism))
	}
	for _, u := range req.Upsertions {
		at := placeOf(u.Name)
		credential, err := access.Salted(access.Mechanism(u.Mechanism), u.SaltedPassword, kept(u.Salt), int(u.Iterations))
		changes[at].Set, errs[at] = append(changes[at].Set, credential), cmp.Or(errs[at], err)
	}
	return changes, errs
}
