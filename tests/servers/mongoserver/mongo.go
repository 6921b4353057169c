package mongoserver

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// databases numbers the databases of this process.
var databases atomic.Int64

// Database is an empty database of one test.
type Database struct {
	*mongo.Database

	URI string // of the server, which asks for no password

	server *servers.Server
}

// New returns a new database on a replica set of one.
func New(t testing.TB) Database {
	t.Helper()
	s := servers.Shared("mongo", func() *servers.Server { return newMongo(t) })
	uri := "mongodb://" + s.Address
	client := mongoClient(t, uri)
	return Database{client.Database(fmt.Sprintf("test%d", databases.Add(1))), uri, s}
}

// Crash kills the server, runs a shell command beside its folder data, and starts it again. Such a test must not be parallel.
func (d Database) Crash(t testing.TB, command string) {
	t.Helper()
	d.server.Stop()
	d.server.Run(t, "sh", "-c", command)
	awaitPrimary(t, start(t, d.server))
	awaitPrimary(t, d.Client().Database("admin")) // that replaces the client's broken connections
}

func mongoClient(t testing.TB, uri string) *mongo.Client {
	t.Helper()
	client, err := mongo.Connect(options.Client().ApplyURI(uri).SetDirect(true).SetTimeout(servers.StartLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = client.Disconnect(ctx)
	})
	return client
}

func newMongo(t testing.TB) *servers.Server {
	t.Helper()
	servers.Find(t, "mongod")
	s := servers.New(t)
	s.Run(t, "mkdir", "data")
	admin := start(t, s)
	set := bson.M{"_id": "tests", "members": bson.A{bson.M{"_id": 0, "host": s.Address}}}
	if err := admin.RunCommand(t.Context(), bson.M{"replSetInitiate": set}).Err(); err != nil {
		t.Fatal(err)
	}
	awaitPrimary(t, admin)
	return s
}

func start(t testing.TB, s *servers.Server) (admin *mongo.Database) {
	t.Helper()
	s.Start(t, nil, servers.Find(t, "mongod"), "--dbpath", "data", "--bind_ip", "127.0.0.1", "--port", s.Port, "--nounixsocket",
		"--replSet", "tests", "--oplogSize", "64", "--wiredTigerCacheSizeGB", "0.25", "--quiet",
		"--setParameter", "diagnosticDataCollectionEnabled=false")
	return mongoClient(t, "mongodb://"+s.Address).Database("admin")
}

func awaitPrimary(t testing.TB, admin *mongo.Database) {
	t.Helper()
	harness.Await(t, servers.StartLimit, func() bool {
		var hello struct {
			Primary bool `bson:"isWritablePrimary"`
		}
		return admin.RunCommand(t.Context(), bson.M{"hello": 1}).Decode(&hello) == nil && hello.Primary
	}, "mongod to be primary")
}
