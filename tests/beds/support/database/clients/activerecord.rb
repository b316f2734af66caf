# Prints 42 after a round trip through the server of DATABASE_URL.
require "active_record"

ActiveRecord::Base.establish_connection(ENV.fetch("DATABASE_URL"))
connection = ActiveRecord::Base.connection
connection.create_table(:t, force: true) { |table| table.integer :n }
class Row < ActiveRecord::Base
  self.table_name = "t"
end
Row.create!(n: 42)
puts Row.maximum(:n)
