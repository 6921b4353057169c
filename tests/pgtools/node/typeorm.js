// Connects with TypeORM, reads the schema, and queries through entities. Argument: the server's URL.
const { DataSource, EntitySchema, MoreThan } = require("typeorm");

const print = (value) => console.log(JSON.stringify(value, null, 1));

const Customer = new EntitySchema({
  name: "customers",
  columns: {
    id: { type: "bigint", primary: true },
    name: { type: "text", nullable: true },
    balance: { type: "numeric", precision: 10, scale: 2, nullable: true },
    tags: { type: "text", array: true, nullable: true },
  },
});

async function main() {
  const source = await new DataSource({ type: "postgres", url: process.argv[2], entities: [Customer] }).initialize();

  const runner = source.createQueryRunner();
  for (const name of ["customers", "orders"]) {
    print(await runner.getTable(name));
  }
  print([await runner.hasTable("orders"), await runner.hasColumn("orders", "nothing"), await runner.hasSchema("public")]);
  await runner.release();
  print((await source.driver.createSchemaBuilder().log()).upQueries); // what a migration would have to change

  const customers = source.getRepository(Customer);
  print(await customers.find({ order: { id: "ASC" } }));
  print(await customers.findAndCount({ where: { balance: MoreThan(0) }, take: 1 }));
  const joined = customers.createQueryBuilder("c").innerJoin("totals", "t", "t.customer = c.id");
  print(await joined.addSelect("t.total").orderBy("c.id").getRawMany());
  await source.destroy();
}

main();
