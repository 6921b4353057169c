package kafka

// DescribeUserScramCredentials, version 0, flexible (KIP-554).
//
// It returns the mechanisms and iteration counts of the named users, or of all users if none is named. A user without a password
// gets RESOURCE_NOT_FOUND. A user that appears twice gets one result, DUPLICATE_RESOURCE.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

func (c *conn) describeUserCredentials(k *call, body []byte) error {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	k.answer = func(o *output) {
		users, err := c.s.port.DescribeUsers(k.who)
		r := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
		r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err)
		if err == nil {
			r.Results = describedUsers(req, users)
		}
		o.message(r)
	}
	return nil
}

func describedUsers(req *kmsg.DescribeUserSCRAMCredentialsRequest, users []access.User,
) (list []kmsg.DescribeUserSCRAMCredentialsResponseResult) {
	var names []string
	times, passwords := map[string]int{}, make(map[string][]access.Password, len(users))
	for _, u := range req.Users {
		names = append(names, u.Name)
		times[u.Name]++
	}
	for _, u := range users {
		passwords[u.Name] = u.Passwords
		if len(req.Users) == 0 {
			names = append(names, u.Name)
		}
	}
	for _, name := range once(names) {
		result := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: name}
		var err error
		switch {
		case times[name] > 1:
			err = fault.New(fault.DuplicateResource, "the user appears %d times in the request", times[name])
		case len(passwords[name]) == 0:
			err = fault.New(fault.ResourceNotFound, "no password is stored for the user")
		default:
			for _, p := range passwords[name] {
				result.CredentialInfos = append(result.CredentialInfos,
					kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{Mechanism: int8(p.Mechanism), Iterations: int32(p.Iterations)})
			}
		}
		result.ErrorCode, result.ErrorMessage = kafkaCode(err), kafkaMessage(err)
		list = append(list, result)
	}
	return list
}
