@vite('resources/css/app.css')
<form method="post" action="{{ url('/login') }}">@csrf</form>
<p>user={{ auth()->user()?->name }}</p>
