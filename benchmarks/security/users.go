package main

import (
	"context"
	"crypto/pbkdf2"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/proto/access"
)

const (
	aclsEach = 50
	atOnce   = 20 // users of one request
)

func userName(i int) string { return fmt.Sprint("user-", i) }

func scram256(user string) sasl.Mechanism {
	return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
}

// aclsOf returns a user's ACLs: three for the topics of the load, which all users have, and others for names and prefixes, some
// of which deny.
func aclsOf(user int) (rules []kmsg.CreateACLsRequestCreation) {
	for i := range aclsEach {
		r := kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprintf("load-of-%d-%d", user, i),
			ResourcePatternType: []kmsg.ACLResourcePatternType{kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed}[i%2],
			Principal:           access.UserPrefix + userName(user), Host: "*", PermissionType: kmsg.ACLPermissionTypeAllow,
			Operation: []kmsg.ACLOperation{kmsg.ACLOperationWrite, kmsg.ACLOperationRead, kmsg.ACLOperationCreate}[i%3],
		}
		switch {
		case i < 3:
			r.ResourceName, r.ResourcePatternType = "load-", kmsg.ACLResourcePatternTypePrefixed
		case i%10 == 0:
			r.PermissionType = kmsg.ACLPermissionTypeDeny
		}
		rules = append(rules, r)
	}
	return rules
}

// populate creates the users and their ACLs.
func (c settings) populate(ctx context.Context, address string, connect []kgo.Opt) error {
	admin, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(address), kgo.SASL(scram256("admin"))}, connect...)...)
	if err != nil {
		return err
	}
	defer admin.Close()
	for _, m := range []access.Mechanism{access.ScramSHA256, access.ScramSHA512} {
		if err := c.addUsers(ctx, kadm.NewClient(admin), m); err != nil {
			return fmt.Errorf("add users: %w", err)
		}
	}
	for first := 0; first < c.users; first += atOnce {
		q := kmsg.NewPtrCreateACLsRequest()
		for user := first; user < min(first+atOnce, c.users); user++ {
			q.Creations = append(q.Creations, aclsOf(user)...)
		}
		a, err := q.RequestWith(ctx, admin)
		for i := 0; err == nil && i < len(a.Results); i++ {
			err = kerr.ErrorForCode(a.Results[i].ErrorCode)
		}
		if err != nil {
			return fmt.Errorf("add rules: %w", err)
		}
	}
	return nil
}

// addUsers gives all the same salt, so that one key is computed and not a thousand.
func (c settings) addUsers(ctx context.Context, admin *kadm.Client, m access.Mechanism) error {
	salt := []byte("the salt of a benchmark")
	salted, err := pbkdf2.Key(m.Hash(), password, salt, access.DefaultIterations, m.Hash()().Size())
	if err != nil {
		return err
	}
	all := make([]kadm.UpsertSCRAM, c.users)
	for i := range all {
		all[i] = kadm.UpsertSCRAM{
			User: userName(i), Mechanism: kadm.ScramMechanism(m), Iterations: access.DefaultIterations, Salt: salt, SaltedPassword: salted,
		}
	}
	for some := range slices.Chunk(all, atOnce) {
		answers, err := admin.AlterUserSCRAMs(ctx, nil, some)
		if err = errors.Join(err, answers.Error()); err != nil {
			return err
		}
	}
	return nil
}
