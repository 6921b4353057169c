package main

// overloadSuites run misbehaving clients against nodes with little memory. Only overload/matrix has every scenario at every size.
func overloadSuites() []step {
	const folders = nodeParts + "cluster/internal/memory cluster/gateway/budget cluster/gateway/listener cluster/gateway/kafka " +
		"cluster/gateway/nats/... cluster/gateway/grpc cluster/gateway/http cluster/gateway/http/router cluster/gateway/postgres/... " +
		"cluster/statements cluster/internal/workerapps tests/overload"
	part := func(name string, seconds int, t goTest) step {
		t.packages = "./tests/overload"
		return suite("overload/"+name, seconds, folders, nil, t)
	}
	return []step{
		part("checkers", 5, goTest{run: names("Checker")}),
		part("kafka-nats", 100, goTest{run: "^TestNode512MiB$/^(kafka|nats|jetstream)$"}),
		part("websocket", 60, goTest{run: "^TestNode512MiB$/^websocket$"}),
		part("grpc", 100, goTest{run: "^TestNode512MiB$/^(grpc|workers)$"}),
		part("http-postgres", 70, goTest{run: "^TestNode512MiB$/^(http|postgres)$"}),
		part("objects", 90, goTest{run: "^TestNode512MiB$/^together$/^(partitions|compressed)$"}),
		part("large", 80, goTest{run: "^TestNode2GiB$/^together$/^stalled$"}),
		part("cluster", 70, goTest{run: "^TestCluster512MiB$/^together$/^consumers$"}),
		onlyFull(part("matrix", 0, goTest{args: []string{"-cut-off"}})),
	}
}
