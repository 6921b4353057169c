import java.lang.reflect.Field;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import org.apache.kafka.clients.admin.AbortTransactionSpec;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListOffsetsOptions;
import org.apache.kafka.clients.admin.ListTransactionsOptions;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.ProducerState;
import org.apache.kafka.clients.admin.TransactionDescription;
import org.apache.kafka.clients.admin.TransactionListing;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidProducerEpochException;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TransactionalIdNotFoundException;

/** Transactions over the three partitions of the topic "out"; every step throws where the answer is not what it must be. */
final class Transactions {
    private static final TopicPartition IN = new TopicPartition("in", 0);
    private static final TopicPartition FIRST = new TopicPartition("out", 0);

    /** transact is the piece that all clients play: see TestTransactions. */
    static void transact(String address) throws Exception {
        try (KafkaConsumer<String, String> member = reader(address); KafkaProducer<String, String> old = producer(address, "mover")) {
            member.subscribe(List.of(IN.topic()));
            while (member.assignment().isEmpty()) {
                member.poll(Duration.ofMillis(20));
            }
            move(old, "first", member.groupMetadata(), 1);
            old.commitTransaction();
            move(old, "aborted", member.groupMetadata(), 2);
            old.abortTransaction();
            move(old, "second", member.groupMetadata(), 3);
            old.commitTransaction();
            move(old, "fenced", member.groupMetadata(), 4);
            try (KafkaProducer<String, String> next = producer(address, "mover")) {
                fenced(old);
                write(next, "third");
                next.commitTransaction();
            }
        }
        try (KafkaConsumer<String, String> c = reader(address)) { // the member may give the answer that it got when it joined
            Client.say("committed", 0, c.committed(Set.of(IN)).get(IN).offset());
        }
        read(address, 9);
    }

    /** rescue ends transactions whose producers have gone, in each of the ways that there are. */
    static void rescue(String address) throws Exception {
        try (Admin admin = Admin.create(Client.base(address))) {
            TransactionDescription d = abandon(admin, address, "resumed");
            listed(admin, d);
            try (KafkaProducer<String, String> p = resume(address, "resumed", d)) {
                p.commitTransaction();
            }
            try (KafkaProducer<String, String> p = producer(address, "twice")) {
                write(p, "twice");
                d = AdminSteps.get(admin.describeTransactions(List.of("twice")).description("twice"));
                p.commitTransaction();
            }
            try (KafkaProducer<String, String> p = resume(address, "twice", d)) {
                p.commitTransaction(); // a checkpoint does not say whether its transaction was committed
            }
            Client.say("ok resume");
            byHand(admin, abandon(admin, address, "hanging"));
            Client.say("ok abort");
            try (KafkaProducer<String, String> p = producer(address, "fenced")) {
                write(p, "fenced");
                AdminSteps.get(admin.fenceProducers(List.of("fenced")).all());
                fenced(p);
            }
            Client.say("ok fence");
            AdminSteps.refused(TransactionalIdNotFoundException.class, admin.describeTransactions(List.of("none")).all());
        }
        try (KafkaProducer<String, String> p = producer(address, "last")) {
            write(p, "last");
            p.commitTransaction();
        }
        read(address, 9);
    }

    private static KafkaProducer<String, String> unstarted(String address, String id) {
        Properties p = Client.base(address);
        p.put("transactional.id", id);
        p.put("transaction.timeout.ms", "600000");
        return new KafkaProducer<>(p);
    }

    private static KafkaProducer<String, String> producer(String address, String id) {
        KafkaProducer<String, String> p = unstarted(address, id);
        p.initTransactions();
        return p;
    }

    private static KafkaConsumer<String, String> reader(String address) {
        Properties p = Client.base(address);
        p.put("group.id", "movers");
        p.put("enable.auto.commit", "false");
        p.put("isolation.level", "read_committed");
        p.put("fetch.max.wait.ms", "50");
        return new KafkaConsumer<>(p);
    }

    /** write begins a transaction and puts one record into each partition. */
    private static void write(KafkaProducer<String, String> p, String value) throws Exception {
        p.beginTransaction();
        for (int i = 0; i < 3; i++) {
            p.send(new ProducerRecord<>(FIRST.topic(), i, "key-" + value, value)).get();
        }
    }

    private static void move(KafkaProducer<String, String> p, String value, ConsumerGroupMetadata member, long to) throws Exception {
        write(p, value);
        p.sendOffsetsToTransaction(Map.of(IN, new OffsetAndMetadata(to)), member);
    }

    private static void fenced(KafkaProducer<String, String> p) {
        try {
            p.commitTransaction();
            throw new IllegalStateException("a fenced producer has committed");
        } catch (ProducerFencedException | InvalidProducerEpochException e) {
            System.err.println("fenced: " + e);
        }
    }

    private static void read(String address, int n) {
        try (KafkaConsumer<String, String> c = reader(address)) {
            List<TopicPartition> all = List.of(FIRST, new TopicPartition(FIRST.topic(), 1), new TopicPartition(FIRST.topic(), 2));
            c.assign(all);
            c.seekToBeginning(all);
            for (int seen = 0; seen < n; ) {
                seen += Client.show(c.poll(Duration.ofMillis(200)));
            }
        }
    }

    /** abandon leaves a transaction open, as a process does that dies, and returns what its coordinator says of it. */
    private static TransactionDescription abandon(Admin admin, String address, String id) throws Exception {
        KafkaProducer<String, String> p = producer(address, id);
        write(p, id);
        p.close(Duration.ZERO); // with more time it would abort
        TransactionDescription d = AdminSteps.get(admin.describeTransactions(List.of(id)).description(id));
        AdminSteps.must(d.state() == TransactionState.ONGOING && d.topicPartitions().size() == 3
            && d.transactionTimeoutMs() == 600_000 && d.transactionStartTimeMs().isPresent(), d);
        return d;
    }

    private static void listed(Admin admin, TransactionDescription d) throws Exception {
        ListTransactionsOptions open = new ListTransactionsOptions().filterStates(List.of(TransactionState.ONGOING));
        List<TransactionListing> all = List.copyOf(AdminSteps.get(admin.listTransactions(open).all()));
        AdminSteps.must(all.size() == 1 && all.get(0).producerId() == d.producerId(), all);
        AdminSteps.must(AdminSteps.get(admin.listTransactions(open.filterOnDuration(3_600_000)).all()).isEmpty(), "none is so old");
        Client.say("ok list");
    }

    /** byHand aborts in each partition, as kafka-transactions.sh does. Readers stand at the transaction until then. */
    private static void byHand(Admin admin, TransactionDescription d) throws Exception {
        for (TopicPartition at : d.topicPartitions()) {
            ProducerState s = AdminSteps.get(admin.describeProducers(List.of(at)).partitionResult(at)).activeProducers().stream()
                .filter(p -> p.producerId() == d.producerId()).findFirst().orElseThrow();
            long first = s.currentTransactionStartOffset().orElseThrow();
            AdminSteps.must(stable(admin, at) <= first, s);
            AdminSteps.get(admin.abortTransaction(
                new AbortTransactionSpec(at, s.producerId(), (short) s.producerEpoch(), s.coordinatorEpoch().orElse(0))).all());
        }
    }

    private static long stable(Admin admin, TopicPartition at) throws Exception {
        ListOffsetsOptions committed = new ListOffsetsOptions(IsolationLevel.READ_COMMITTED);
        return AdminSteps.get(admin.listOffsets(Map.of(at, OffsetSpec.latest()), committed).partitionResult(at)).offset();
    }

    /**
     * resume makes a producer that stands in the transaction of another. The client has no call for that: Flink's sink sets
     * these fields, with the id and epoch from its checkpoint.
     */
    private static KafkaProducer<String, String> resume(String address, String id, TransactionDescription d) throws Exception {
        KafkaProducer<String, String> p = unstarted(address, id);
        Object manager = field(p, "transactionManager").get(p);
        Field who = field(manager, "producerIdAndEpoch");
        Field state = field(manager, "currentState");
        synchronized (manager) {
            who.set(manager, who.getType().getConstructor(long.class, short.class).newInstance(d.producerId(), (short) d.producerEpoch()));
            state.set(manager, Arrays.stream(state.getType().getEnumConstants())
                .filter(s -> s.toString().equals("IN_TRANSACTION")).findFirst().orElseThrow());
            field(manager, "transactionStarted").set(manager, true);
        }
        return p;
    }

    private static Field field(Object of, String name) throws NoSuchFieldException {
        Field f = of.getClass().getDeclaredField(name);
        f.setAccessible(true);
        return f;
    }
}
