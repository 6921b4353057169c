package remote_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"

	"github.com/millstream-io/millstream/cluster/client"
)

// A user may do what ACLs allow. A node on another machine is dialled with WithTLS too.
func ExampleWithPassword() {
	ctx := context.Background()
	m, err := cluster.Start(ctx, cluster.Config{GRPC: ":0", Security: cluster.Security{AdminPassword: "the admin's password"}})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = m.Close() }()

	admin := m.Client() // inside the process nobody is asked
	_, err = admin.CreateTopic(ctx, client.NewTopic{Name: "orders"})
	err = errors.Join(err, admin.SetPassword(ctx, "shop", "the shop's password"), admin.CreateRules(ctx, access.Rule{
		Principal: "User:shop", Host: "*", Permission: access.Allow, Operation: access.Write,
		Kind: access.Topic, Name: "orders", Pattern: access.Literal,
	}))
	if err != nil {
		log.Fatal(err)
	}

	c, err := remote.Dial(ctx, m.GRPCAddr(), remote.WithPassword("shop", "the shop's password"))
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	fmt.Println(c.Produce(ctx, client.Record{Topic: "orders", Value: []byte("one book")}))
	fmt.Println(fault.CodeOf(c.DeleteTopic(ctx, "orders")))
	// Output:
	// 0 <nil>
	// topic authorization failed
}
