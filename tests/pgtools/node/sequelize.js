// Connects with Sequelize, reads the schema, and queries through models. Argument: the server's URL.
const { DataTypes, Op, Sequelize } = require("sequelize");

const print = (value) => console.log(JSON.stringify(value, null, 1));

async function main() {
  const sequelize = new Sequelize(process.argv[2], { logging: false, define: { timestamps: false } });
  await sequelize.authenticate();

  const schema = sequelize.getQueryInterface();
  print((await schema.showAllTables()).sort());
  print(await schema.showAllSchemas());
  for (const table of ["customers", "orders", "large_orders"]) {
    print(Object.entries(await schema.describeTable(table)).sort());
    print(await schema.showIndex(table));
    print(await schema.getForeignKeyReferencesForTable(table));
  }
  print([await schema.tableExists("orders"), await schema.tableExists("nothing")]);

  const Customer = sequelize.define("customer", {
    id: { type: DataTypes.BIGINT, primaryKey: true },
    name: DataTypes.TEXT,
    balance: DataTypes.DECIMAL(10, 2),
    tags: DataTypes.ARRAY(DataTypes.TEXT),
  });
  const Total = sequelize.define("total", { customer: { type: DataTypes.BIGINT, primaryKey: true }, total: DataTypes.DOUBLE });
  Customer.hasOne(Total, { foreignKey: "customer" });
  print(await Customer.findAll({ include: Total, order: ["id"] }));
  print(await Customer.findByPk(2));
  print(await Customer.findAndCountAll({ where: { name: { [Op.iLike]: "%a%" } }, limit: 1 }));
  print(await sequelize.query("SELECT * FROM orders WHERE customer = $1 ORDER BY line", { bind: [1], type: "SELECT" }));
  await sequelize.close();
}

main();
